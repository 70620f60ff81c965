/**
 * Encrypts the responses to `fetchSockets`, which contain the clients' cookies and tokens. Every
 * message passes through the store, and so ends up in its log, its snapshots and its backups.
 *
 * Each request carries a new public key, whose private key exists only in the memory of the
 * requesting server and only for that call. A responder generates its own key pair, and derives an
 * AES key from that pair and the request's public key (ECDH). This protects stored data. It does
 * not authenticate the servers, so whoever can write to the store can still send a request.
 */
import { createCipheriv, createDecipheriv, createECDH, createHash, type ECDH } from 'node:crypto';

/** An encrypted JSON value. All fields are Base64. */
export interface Sealed {
  readonly publicKey: string;
  readonly text: string;
  readonly tag: string;
}

const cipherName = 'aes-256-gcm';
const tagOptions = { authTagLength: 16 };
/** The nonce can be constant, because each AES key encrypts only one message. */
const nonce = new Uint8Array(12);

/** A key pair for one request or one response. */
export class SealingKey {
  readonly #pair: ECDH = createECDH('prime256v1');
  readonly publicKey: string = this.#pair.generateKeys('base64');

  /** Encrypts a value as JSON, so that only the owner of `publicKey` can read it. */
  static seal(value: unknown, publicKey: string): Sealed {
    const own = new SealingKey();
    const cipher = createCipheriv(cipherName, own.#secretWith(publicKey), nonce, tagOptions);
    const text = Buffer.concat([cipher.update(JSON.stringify(value)), cipher.final()]);
    const tag = cipher.getAuthTag().toString('base64');
    return { publicKey: own.publicKey, text: text.toString('base64'), tag };
  }

  /** Decrypts a value that was sealed for this key. Throws if it was not, or if it is damaged. */
  open({ publicKey, text, tag }: Sealed): unknown {
    const decipher = createDecipheriv(cipherName, this.#secretWith(publicKey), nonce, tagOptions);
    decipher.setAuthTag(Buffer.from(tag, 'base64'));
    return JSON.parse(
      Buffer.concat([decipher.update(text, 'base64'), decipher.final()]).toString(),
    );
  }

  #secretWith(publicKey: string): Buffer {
    return createHash('sha256').update(this.#pair.computeSecret(publicKey, 'base64')).digest();
  }
}
