import type { FileInfo } from '../../../client/files/file-info.ts';
import { zonedText } from '../../../text/local-time.ts';
import { JsonList, write } from '../../../text/output.ts';
import { shown } from '../../../text/terminal-text.ts';
import type { LsFlags } from '../../definitions/files.ts';
import { fileJson, modeText, nameBytes, shortBytes } from './file-format.ts';
import { type ListingSession, withGaps } from './gaps.ts';
import { forEachPath, treePathText } from './paths.ts';

const DOT = 0x2e;
const encoder = new TextEncoder();

export async function runLs(paths: readonly string[], flags: LsFlags): Promise<void> {
  await withGaps(flags, async (session) => {
    const list = flags.json === true ? new JsonList() : undefined;
    await forEachPath(paths.length === 0 ? ['/'] : paths, (path) => listPath(session, path, flags, list));
    await list?.end();
  });
}

async function listPath(
  { files, skipping }: ListingSession,
  path: string,
  flags: LsFlags,
  list: JsonList | undefined,
): Promise<void> {
  const show = async (name: Uint8Array, file: FileInfo): Promise<void> => {
    if (list === undefined) await write(lineOf(name, file, flags));
    else await list.add(fileJson(treePathText(name), file));
  };
  const info = await files.stat(path, { followLinks: flags.directory !== true });
  if (info.type !== 'directory' || flags.directory === true) return await show(encoder.encode(path), info);
  if (flags.recursive === true) {
    for await (const file of files.walk(path, skipping)) {
      if (flags.all === true || !hidden(file.path)) await show(file.path, file);
    }
    return;
  }
  const parent = path.replace(/\/*$/, '/');
  for await (const file of files.list(path, skipping)) {
    if (flags.all !== true && file.rawName[0] === DOT) continue;
    await show(list === undefined ? file.rawName : encoder.encode(parent + file.name), file);
  }
}

const hidden = (path: Uint8Array): boolean => path.some((byte, i) => byte === DOT && path[i - 1] === 0x2f);

export function lineOf(name: Uint8Array, file: FileInfo, flags: LsFlags): Uint8Array {
  const text = nameBytes(name);
  if (flags.long !== true) return Buffer.concat([text, Buffer.from('\n')]);
  const size = flags.human === true ? shortBytes(file.size) : String(file.size);
  const columns = [
    modeText(file),
    String(file.links).padStart(3),
    String(file.uid).padStart(5),
    String(file.gid).padStart(5),
    size.padStart(flags.human === true ? 6 : 12),
    zonedText(file.modified),
  ];
  const target = file.target === undefined ? '' : ` -> ${shown(file.target)}`;
  return Buffer.concat([Buffer.from(`${columns.join(' ')} `), text, Buffer.from(`${target}\n`)]);
}
