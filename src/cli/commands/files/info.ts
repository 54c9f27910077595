import { withFiles } from '../../../admin/file-session.ts';
import type { Census, FormFinding, FoundCopy, ReferencedBlock } from '../../../admin/fsck/census.ts';
import { type OpenCensus, openCensus } from '../../../admin/open-census.ts';
import { toHex } from '../../../base/bytes.ts';
import type { FileInfo } from '../../../client/files/file-info.ts';
import type { Extent } from '../../../gen/ringfs/v1/namespace.ts';
import { formatBytes, JsonList, numbered, table, write } from '../../../text/output.ts';
import type { InfoFlags } from '../../definitions/files.ts';
import { extentsOf } from './cluster-files.ts';
import { fileJson } from './file-format.ts';
import { forEachPath, treePathText } from './paths.ts';
import { statLines } from './stat.ts';

/** Extents that are shown without --all. */
const EXTENTS_SHOWN = 20;
const HASH_SHOWN = 12;

interface Copy {
  readonly node: string;
  /** `unchecked`: the node should have a copy. The key of a client may not ask whether it has. */
  readonly state: FoundCopy['state'] | 'unchecked';
}

interface Located {
  readonly id: Uint8Array;
  readonly copies: readonly { readonly address: string; readonly state: Copy['state'] }[];
  readonly form?: FormFinding | undefined;
}

interface ShownExtent {
  readonly offset: number;
  readonly length: number;
  /** SHA-256 of the block; null if the bytes are in the metadata. */
  readonly block: string | null;
  readonly blockOffset: number;
  readonly copies: readonly Copy[];
  /** Absent unless the block is in a tier. */
  readonly tier?: FormFinding;
}

/** Shows what the cluster knows of files: attributes, extents, blocks, and where the copies are. */
export async function runInfo(paths: readonly string[], flags: InfoFlags): Promise<void> {
  await withFiles(flags, async ({ files, client }) => {
    const self = { name: 'ringfs info', clusterId: client.clusterId };
    using open = await openCensus(self, () => client.meta.topology());
    const list = flags.json === true ? new JsonList() : undefined;
    await forEachPath(paths, async (path) => {
      const file = await files.stat(path);
      const extents =
        file.type === 'file'
          ? await locate(await extentsOf(client, file), open, client.rights === undefined)
          : [];
      if (list === undefined) await write(infoText(path, file, extents, open.replicas, flags.all === true));
      else await list.add({ ...fileJson(treePathText(path), file), replicas: open.replicas, extents });
    });
    await list?.end();
  });
}

async function locate(
  extents: readonly Extent[],
  { census, names }: OpenCensus,
  mayAsk: boolean,
): Promise<readonly ShownExtent[]> {
  const blocks = new Map<string, ReferencedBlock>();
  for (const { blockId, blockLength } of extents) {
    if (blockId.length > 0) blocks.set(toHex(blockId), { id: blockId, length: blockLength });
  }
  const findings: readonly Located[] = mayAsk
    ? await census.take([...blocks.values()], 'presence')
    : await ownersOf(census, [...blocks.values()]);
  const byBlock = new Map(findings.map((finding) => [toHex(finding.id), finding]));
  return extents.map(({ offset, length, blockId, blockOffset }) => {
    const block = blockId.length === 0 ? null : toHex(blockId);
    const { copies = [], form } = byBlock.get(block ?? '') ?? {};
    const shown = copies.map(({ address, state }) => ({ node: names.get(address) ?? address, state }));
    return { offset, length, block, blockOffset, copies: shown, ...(form && { tier: form }) };
  });
}

async function ownersOf(census: Census, blocks: readonly ReferencedBlock[]): Promise<Located[]> {
  const findings: Located[] = [];
  for (const { id } of blocks) {
    const owners = await census.owners(id);
    findings.push({ id, copies: owners.map((address) => ({ address, state: 'unchecked' })) });
  }
  return findings;
}

const copyText = ({ node, state }: Copy): string =>
  state === 'good' || state === 'unchecked' ? node : `${node} (${state})`;

/** `replicas`: copies that each block should have. */
export function infoText(
  path: string,
  file: FileInfo,
  extents: readonly ShownExtent[],
  replicas: number,
  all: boolean,
): string {
  const lines = statLines(path, file);
  if (file.type !== 'file') return `${lines.join('\n')}\n`;
  const blocks = new Map(extents.flatMap(({ block, copies }) => (block === null ? [] : [[block, copies]])));
  const complete = [...blocks.values()].filter(
    (copies) => copies.filter(({ state }) => state === 'good').length >= replicas,
  ).length;
  lines.push(`content   ${numbered(extents.length, 'extent')} in ${numbered(blocks.size, 'block')}`);
  const unchecked = extents.some(({ copies }) => copies.some(({ state }) => state === 'unchecked'));
  if (unchecked) lines.push('copies    not checked; that needs the key of the cluster');
  else if (blocks.size > 0) {
    lines.push(
      `copies    ${complete} of ${numbered(blocks.size, 'block has', 'blocks have')} ${numbered(replicas, 'copy', 'copies')}`,
    );
  }
  const cold = new Set(extents.flatMap(({ block, tier }) => (tier === undefined ? [] : block))).size;
  if (cold > 0) {
    lines.push(`tier      ${numbered(cold, 'block is', 'blocks are')} in a tier, and need no copies`);
  }
  const shown = all ? extents : extents.slice(0, EXTENTS_SHOWN);
  const rows = shown.map(({ offset, length, block, copies, tier }) => [
    offset,
    formatBytes(length),
    block?.slice(0, HASH_SHOWN) ?? '-',
    block === null
      ? 'in the metadata'
      : [...copies.map(copyText), ...(tier ? [`a tier (${tier})`] : [])].join(', '),
  ]);
  if (rows.length > 0) {
    lines.push(...table(['offset', 'length', 'block', unchecked ? 'owners' : 'copies on'], rows));
  }
  if (shown.length < extents.length) {
    lines.push(`${numbered(extents.length - shown.length, 'more extent')}: ringfs info --all`);
  }
  return `${lines.join('\n')}\n`;
}
