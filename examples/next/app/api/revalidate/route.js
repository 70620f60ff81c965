import { revalidatePath, revalidateTag } from 'next/cache';

/** A webhook, for data that is kept elsewhere. A real application would first check who asks. */
export async function POST(request) {
  const { path, tag } = await request.json();
  if (path) revalidatePath(path);
  if (tag) revalidateTag(tag, { expire: 0 });
  return new Response(null, { status: 202 });
}
