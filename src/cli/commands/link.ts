import { type ClusterFlags, clientOf } from '../../admin/discovery/find-servers.ts';
import { askForLinks } from '../../admin/links.ts';
import { FsError } from '../../base/errno.ts';
import { textOf } from '../../client/files/file-info.ts';
import type { LinksRequest } from '../../gen/ringfs/v1/admin.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { didOrWould, dryRunJson } from '../../text/dry-run.ts';
import { numbered, printJson, table } from '../../text/output.ts';
import { printable } from '../../text/terminal-text.ts';

/** The links that people have made, for an administrator. No output opens a link. */

interface LinkRow {
  readonly id: string;
  readonly maker: string;
  readonly type: 'directory' | 'file';
  /** From the root of the tree, when the link was made. */
  readonly path: string;
  readonly createdAt: string;
  readonly expiresAt: string;
}

async function rowsOf(flags: ClusterFlags, ask?: LinksRequest['ask']): Promise<LinkRow[]> {
  const { links } = await askForLinks(clientOf(flags), { ask }).catch((error: unknown) => {
    throw error instanceof FsError ? new CliError(error.reason, 'see: ringfs link list') : error;
  });
  return links.flatMap(({ link, subtree }): LinkRow[] => {
    if (link === undefined) return [];
    const { id, maker, isDirectory, createdSec, expiresSec } = link;
    const path = `${subtree?.path.replace(/\/$/, '') ?? ''}${textOf(link.path)}` || '/';
    const [createdAt, expiresAt] = [createdSec, expiresSec].map((sec) => new Date(sec * 1000).toISOString());
    return [
      {
        id,
        maker,
        type: isDirectory ? 'directory' : 'file',
        path,
        createdAt: createdAt!,
        expiresAt: expiresAt!,
      },
    ];
  });
}

export async function runLinkList(name: string | undefined, flags: ClusterFlags): Promise<void> {
  const links = (await rowsOf(flags)).filter(({ maker }) => maker === (name ?? maker));
  if (flags.json === true) return printJson({ links });
  const cells = links.map(({ id, maker, type, path, expiresAt }) => [
    id,
    maker,
    type === 'directory' && path !== '/' ? `${path}/` : path,
    `${expiresAt.slice(0, 16).replace('T', ' ')} UTC`,
  ]);
  const listed = links.length === 0 ? '' : `${table(['link', 'made by', 'for', 'expires'], cells)}\n`;
  process.stdout.write(`${listed}${numbered(links.length, 'link is', 'links are')} open\n`);
}

export async function runLinkRevoke(named: string, flags: ClusterFlags): Promise<void> {
  const links = await rowsOf(flags);
  // The errors repeat nothing of `named`, which may be a secret.
  const id = /(?:^|\/s\/)([0-9a-f]{16})(?:[\w-]{32})?(?:\/|$)/.exec(named.trim())?.[1];
  if (id === undefined) throw usageError('name a link by its id or by its address', 'see: ringfs link list');
  const link = links.find((each) => each.id === id);
  if (link === undefined) throw new CliError(`there is no open link ${id}`, 'see: ringfs link list');
  if (flags.dryRun !== true) await rowsOf(flags, { $case: 'revoke', value: id });
  if (flags.json === true) return printJson({ links: [link], ...dryRunJson(flags) });
  process.stdout.write(
    `${didOrWould(flags, 'revoked', 'revoke')} the link of ${link.maker} to ${printable(link.path)}\n`,
  );
}
