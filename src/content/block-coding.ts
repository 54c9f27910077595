import type { HashedBlock, StoredContent } from '../ports/block-store.ts';
import type {
  BlockCipher,
  BlockWorkers,
  DecodedLeaves,
  EncodedBlock,
  ReceivedLeaves,
} from '../ports/block-workers.ts';
import { blockWith, hashBlock, hashLeaves } from './block-hash.ts';
import { decompressed, storedContent, withCompressed } from './compressed-block.ts';

/** See `BlockWorkers.encode`. */
export function encodeBlock(content: Uint8Array, cipher?: BlockCipher): EncodedBlock {
  const { id, data } = hashBlock(cipher?.encrypt(content) ?? content);
  const { bytes, length } = storedContent(withCompressed(data));
  return { id, bytes, length, ownsBytes: bytes !== content };
}

/** See `BlockWorkers.decode`. */
export function decodeLeaves(leaves: ReceivedLeaves, cipher?: BlockCipher): DecodedLeaves | undefined {
  const data = decompressed(leaves);
  if (data === undefined) return undefined;
  return {
    data,
    hashes: hashLeaves(data),
    content: cipher?.decrypt(leaves.first, data) ?? data,
    compressed: data === leaves.bytes ? undefined : leaves.bytes,
  };
}

/** The calling thread does all work itself. */
export const NO_WORKERS: BlockWorkers = {
  encode: async (content, cipher) => encodeBlock(content, cipher),
  decode: async (leaves, cipher) => decodeLeaves(leaves, cipher),
  connector: () => undefined,
};

/** A whole block, with its content after decryption. */
export type DecodedBlock = HashedBlock & Pick<DecodedLeaves, 'content'>;

/** `BlockWorkers.decode` for a whole block. The caller must compare the identifier. */
export async function decodeBlock(
  workers: BlockWorkers,
  { bytes, length }: StoredContent,
  cipher?: BlockCipher,
): Promise<DecodedBlock | undefined> {
  return asBlock(await workers.decode({ bytes, length, first: 0 }, cipher));
}

/** `decodeBlock` on the calling thread, for callers that keep their bytes or have no workers. */
export const decodeBlockSync = ({ bytes, length }: StoredContent): HashedBlock | undefined =>
  asBlock(decodeLeaves({ bytes, length, first: 0 }));

function asBlock(decoded: DecodedLeaves | undefined): DecodedBlock | undefined {
  if (decoded === undefined) return undefined;
  const { data, hashes, content, compressed } = decoded;
  return { ...blockWith(data, hashes), content, compressed };
}
