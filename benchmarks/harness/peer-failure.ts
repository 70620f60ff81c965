/** Another program that a benchmark has started cannot be used any more, or not at all. */
export class PeerFailure extends Error {
  override readonly name = 'PeerFailure';
}
