import { EMPTY_BYTES } from '../base/bytes.ts';
import { type ByteRange, type ObjectStore, UnreadableObjectError } from '../ports/object-store.ts';

/** `get` for a caller that checks the bytes. A bad sector gives no bytes, which is damage. */
export const readObject = (
  store: ObjectStore,
  name: string,
  range?: ByteRange,
): Promise<Uint8Array | undefined> =>
  store.get(name, range).catch((error: unknown) => {
    if (error instanceof UnreadableObjectError) return EMPTY_BYTES;
    throw error;
  });
