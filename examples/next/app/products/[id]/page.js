import { unstable_cache } from 'next/cache';
import Link from 'next/link';
import { getStore } from '../../../store.js';

/** The build renders no product. Each is cached after its first request. */
export function generateStaticParams() {
  return [];
}

export default async function Product({ params }) {
  const { id } = await params;
  const key = `product/${id}`;
  const read = async () => (await (await getStore()).get(key)) ?? 'No description';
  const description = await unstable_cache(read, [key], { tags: [key] })();
  return (
    <main>
      <h1>{id}</h1>
      <p>{description}</p>
      <footer>{`Rendered by process ${process.pid} at ${new Date().toISOString()}`}</footer>
      <Link href="/">Home</Link>
    </main>
  );
}
