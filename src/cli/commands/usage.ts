import { ClusterClient } from '../../admin/cluster-client.ts';
import { type Hints, type Session, withHints } from '../../admin/file-session.ts';
import { userNames } from '../../admin/user-names.ts';
import { ownerNames } from '../../io/os/owner-names.ts';
import { type QuotaInfo, Quotas, type UsageList } from '../../library/quotas.ts';
import { usageError } from '../../text/cli-error.ts';
import { fittedTable, numbered, report } from '../../text/output.ts';
import { warn } from '../../text/terminal-text.ts';
import type { UsageFlags } from '../definitions/quota.ts';
import { treePathOf } from './files/path-argument.ts';
import { NEEDS_KEY, PATHS } from './files/paths.ts';
import { DEFAULT_NOTE, QUOTA_COLUMNS, quotaCells } from './quota-table.ts';

type Kind = QuotaInfo['type'];

interface Section extends UsageList {
  readonly kind: Kind;
  readonly names: ReadonlyMap<number, string>;
}

const ROWS_DEFAULT = 10;
/** After it, the numbers of users stand alone. */
const NAMES_TIMEOUT_MS = 3_000;
const PLURALS: Readonly<Record<Kind, string>> = { user: 'users', group: 'groups', directory: 'directories' };

const HINTS: Hints = {
  ENOENT: PATHS,
  ENOTDIR: 'name a directory',
  EACCES: NEEDS_KEY,
  EBUSY: 'try again in a few minutes',
};

/** Shows the largest users, groups and directories. Throws CliError. */
export async function runUsage(path: string | undefined, flags: UsageFlags): Promise<void> {
  if (path !== undefined && (flags.by ?? 'directory') !== 'directory') {
    throw usageError(`a ${flags.by} counts in all directories, so --by ${flags.by} takes no path`);
  }
  await withHints(flags, HINTS, async (session) => {
    const kinds = kindsOf(path, flags, session);
    const sections = await Promise.all(kinds.map((kind) => sectionOf(session, kind, path, flags)));
    report(flags, Object.assign({}, ...sections.map(jsonOf)), usageLines(sections));
    const silent = Math.max(...sections.map(({ silentClients }) => silentClients));
    if (silent > 0) {
      warn(`the sums may lack the last changes of ${numbered(silent, 'silent mount')}; see: ringfs sessions`);
    }
  });
}

function kindsOf(path: string | undefined, { by }: UsageFlags, { client }: Session): readonly Kind[] {
  if (by !== undefined || path !== undefined) return [by ?? 'directory'];
  if (client.rights === undefined) return ['user', 'group', 'directory'];
  warn('users and groups are shown only with the key of the cluster');
  return ['directory'];
}

async function sectionOf(
  session: Session,
  kind: Kind,
  path: string | undefined,
  flags: UsageFlags,
): Promise<Section> {
  const quotas = new Quotas(session.client.meta);
  const limit = flags.top ?? (flags.all === true || flags.json === true ? undefined : ROWS_DEFAULT);
  const options = { limit, sort: flags.sort };
  if (kind === 'directory') {
    const top = path === undefined ? '/' : await treePathOf(session, path);
    return { ...(await quotas.usageByDirectory(top, options)), kind, names: new Map() };
  }
  const list = await (kind === 'user' ? quotas.usageByUser(options) : quotas.usageByGroup(options));
  const ids = list.entries.map(({ id }) => id);
  const names = await (kind === 'user'
    ? userNames(ids, new ClusterClient(session.client.meta.servers.addresses, NAMES_TIMEOUT_MS))
    : ownerNames(kind, ids));
  return { ...list, kind, names };
}

function jsonOf({ kind, entries, total, names }: Section): object {
  if (kind === 'directory') return { directories: entries, total };
  return { [PLURALS[kind]]: entries.map((entry) => ({ name: names.get(entry.id) ?? null, ...entry })) };
}

function usageLines(sections: readonly Section[]): readonly string[] {
  const hasDefault = sections.some(({ entries }) => entries.some(({ fromDefault }) => fromDefault));
  return [
    ...sections.flatMap((section) => ['', ...sectionLines(section)]).slice(1),
    ...(hasDefault ? ['', DEFAULT_NOTE] : []),
  ];
}

function sectionLines({ kind, entries, count, total, names }: Section): readonly string[] {
  const nameOf = ({ id, path }: QuotaInfo): string =>
    path ?? (names.has(id) ? `${names.get(id)} (${id})` : String(id));
  const rows = entries.map((entry) => [nameOf(entry), ...quotaCells(entry)]);
  if (total !== null) rows.push([`all of ${total.path}`, ...quotaCells(total)]);
  const more = count - entries.length;
  return [
    ...fittedTable([kind, ...QUOTA_COLUMNS], rows, [0]),
    ...(more === 0
      ? []
      : [`${numbered(more, `more ${kind}`, `more ${PLURALS[kind]}`)}; show all with --all`]),
  ];
}
