import { type FileFlags, withFiles } from '../../../admin/file-session.ts';
import type { FileInfo } from '../../../client/files/file-info.ts';
import { zonedText } from '../../../text/local-time.ts';
import { formatBytes, JsonList, numbered, write } from '../../../text/output.ts';
import { shown } from '../../../text/terminal-text.ts';
import type { StatFlags } from '../../definitions/files.ts';
import { fileJson, modeText, octalMode } from './file-format.ts';
import { forEachPath, treePathText } from './paths.ts';

/** The lines that `ringfs stat` and `ringfs info` have in common. */
export function statLines(path: string, file: FileInfo): string[] {
  const { type, size, allocatedBytes, uid, gid, links, ino, modified, changed, version, target } = file;
  const content =
    type === 'directory'
      ? numbered(size, 'entry', 'entries')
      : `${numbered(size, 'byte')} (${formatBytes(size)})`;
  return [
    shown(`path      ${treePathText(path)}${target === undefined ? '' : ` -> ${target}`}`),
    `type      ${type}`,
    `size      ${content}`,
    ...(type === 'file' ? [`stored    ${formatBytes(allocatedBytes)}, before copies are counted`] : []),
    `mode      ${octalMode(file.mode)} ${modeText(file)}`,
    `owner     uid ${uid}, gid ${gid}`,
    `inode     ${ino}, ${numbered(links, 'name')}`,
    `version   ${version}`,
    `modified  ${zonedText(modified)}`,
    `changed   ${zonedText(changed)}`,
  ];
}

export async function runStat(paths: readonly string[], flags: StatFlags): Promise<void> {
  await withFiles(flags, async ({ files }) => {
    const list = flags.json === true ? new JsonList() : undefined;
    await forEachPath(paths, async (path) => {
      const file = await files.stat(path, { followLinks: flags.dereference === true });
      if (list !== undefined) await list.add(fileJson(treePathText(path), file));
      else await write(`${statLines(path, file).join('\n')}\n`);
    });
    await list?.end();
  });
}

export async function runCat(paths: readonly string[], flags: FileFlags): Promise<void> {
  await withFiles(flags, async ({ files }) => {
    await forEachPath(paths, async (path) => {
      for await (const piece of files.read(path)) await write(piece);
    });
  });
}
