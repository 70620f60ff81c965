import { getStore } from '../../../../store.js';
import { revalidate } from '../../../../tags.js';

/** Replaces the description of a product. A real application would first check who asks. */
export async function PUT(request, { params }) {
  const key = `product/${(await params).id}`;
  const [store, description] = [await getStore(), await request.text()];
  await store.transaction(async (tx) => {
    tx.set(key, description);
    await revalidate([key], tx);
  });
  return new Response(null, { status: 204 });
}
