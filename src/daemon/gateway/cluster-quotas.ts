import { FsError } from '../../base/errno.ts';
import type { Login } from '../../gen/ringfs/v1/on_behalf.ts';
import { type QuotaId, QuotaKind } from '../../gen/ringfs/v1/usage.ts';
import { findId, ownerNames } from '../../io/os/owner-names.ts';
import { infoOf, type QuotaInfo, Quotas } from '../../library/quotas.ts';
import type { QuotaChange, QuotaChores, QuotaSubject, QuotaType } from '../../protocols/http/chores.ts';
import type { Overview } from '../../protocols/http/overview.ts';
import { formatBytes, numbered } from '../../text/output.ts';
import type { GatewayDesk } from './gateway-desk.ts';

const KINDS = { directory: QuotaKind.DIRECTORY, user: QuotaKind.USER, group: QuotaKind.GROUP } as const;
const OWNER_ID_MAX = 2 ** 32 - 1;

/** The rows of each type begin after this one. */
const STARTS: Readonly<Record<QuotaType, QuotaId | undefined>> = {
  directory: undefined,
  user: { kind: QuotaKind.DIRECTORY, id: Number.MAX_SAFE_INTEGER },
  group: { kind: QuotaKind.USER, id: OWNER_ID_MAX },
};

/** The quotas of the cluster, for the web page. */
export class ClusterQuotas implements QuotaChores {
  readonly #desk: GatewayDesk;
  readonly #overview: Pick<Overview, 'userNames'>;

  constructor(desk: GatewayDesk, overview: Pick<Overview, 'userNames'>) {
    this.#desk = desk;
    this.#overview = overview;
  }

  /** One page of the leader, whatever the number of quotas. */
  async list(type: QuotaType, afterId: number | undefined, signal: AbortSignal): Promise<object> {
    this.#desk.requireClusterKey('all quotas');
    const after = afterId === undefined ? STARTS[type] : { kind: KINDS[type], id: afterId };
    const page = await this.#desk.client.meta.quotas.page(after, signal, false);
    const quotas = page.quotas.map(infoOf).filter((each) => each.type === type);
    const ids = type === 'directory' ? [] : quotas.map(({ id }) => id);
    const names = await (type === 'user' ? this.#overview.userNames(ids) : ownerNames('group', ids));
    return {
      quotas: quotas.map((each) => ({ ...each, name: names.get(each.id) ?? null })),
      next: page.end || quotas.length < page.quotas.length ? null : (quotas.at(-1)?.id ?? null),
      default: { bytes: page.defaultQuota?.bytes ?? null, files: page.defaultQuota?.files ?? null },
    };
  }

  set(login: Login, subject: QuotaSubject, change: QuotaChange, signal: AbortSignal): Promise<object> {
    return this.#desk.change(login, async () => {
      const { meta } = this.#desk.client;
      const quotas = new Quotas(meta, undefined, login);
      const options = { force: change.force, signal };
      const target = subject.type === 'default' ? undefined : await this.#idOf(subject, quotas, signal);
      try {
        if (target === undefined) return { default: await quotas.setDefault(change, options) };
        return { quota: await quotas.setById(target, change, options) };
      } catch (error) {
        if (!(error instanceof FsError) || error.code !== 'EDQUOT') throw error;
        const [status] = target === undefined ? [] : await meta.quotas.applyingTo(target, signal, false);
        throw new FsError('EDQUOT', excessText(status && infoOf(status)), { cause: error });
      }
    });
  }

  /** Throws FsError ENOENT, ENOTDIR. */
  async #idOf(
    subject: Exclude<QuotaSubject, { type: 'default' }>,
    quotas: Quotas,
    signal: AbortSignal,
  ): Promise<QuotaId> {
    const kind = KINDS[subject.type];
    if ('id' in subject) return { kind, id: subject.id };
    const { type, name } = subject;
    const id = await (type === 'directory' ? directoryId(name, quotas, signal) : this.#ownerId(type, name));
    if (id === undefined) {
      throw new FsError('ENOENT', `the server knows no ${type} ${name}; enter the number`);
    }
    if (kind === QuotaKind.DIRECTORY || id <= OWNER_ID_MAX) return { kind, id };
    throw new FsError('EINVAL', `the number of a ${type} is at most ${OWNER_ID_MAX}`);
  }

  /** A person of the cluster need not have an account on this machine. */
  async #ownerId(type: 'user' | 'group', name: string): Promise<number | undefined> {
    if (/^\d+$/.test(name)) return Number(name);
    if (type === 'group') return await findId('group', name);
    const person = (await this.#desk.names()).find((each) => each.name === name);
    return person?.squash?.uid ?? (await findId('passwd', name));
  }
}

async function directoryId(path: string, quotas: Quotas, signal: AbortSignal): Promise<number> {
  try {
    return (await quotas.get({ path }, { signal, flush: false }))[0].id;
  } catch (cause) {
    if (!(cause instanceof FsError) || (cause.code !== 'ENOENT' && cause.code !== 'ENOTDIR')) throw cause;
    throw new FsError('ENOENT', `there is no folder ${path}`, { cause });
  }
}

/** `quota` is undefined for the default quota. */
function excessText(quota: QuotaInfo | undefined): string {
  if (quota === undefined) return 'some users have more than this limit already';
  const used = `${formatBytes(quota.usedBytes)} in ${numbered(quota.usedFiles, 'file')}`;
  return `this ${quota.type === 'directory' ? 'folder' : quota.type} has ${used} already, which is more than the limit`;
}
