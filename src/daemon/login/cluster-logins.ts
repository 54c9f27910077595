import { provideFirstHome } from '../../admin/clients/home.ts';
import { askForClients, GaveUpError } from '../../admin/cluster-client.ts';
import { LOGIN } from '../../admin/login/login-setting.ts';
import { rowsAtLeader, SettingStore } from '../../admin/settings/setting-store.ts';
import { FsError } from '../../base/errno.ts';
import type { Audit } from '../../ports/audit.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { GatewayError } from '../../protocols/http/errors.ts';
import { CliError } from '../../text/cli-error.ts';
import type { ClientTokens } from '../gateway/client-tokens.ts';
import type { GatewayDesk } from '../gateway/gateway-desk.ts';
import { TOKEN_CLIENTS_TIMEOUT_MS } from '../limits.ts';
import { GatewayLogins } from './gateway-logins.ts';

interface ClusterLoginsComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly audit: Audit;
  readonly tokens: ClientTokens;
  readonly desk: GatewayDesk;
}

const LASTING = ['EDQUOT', 'ENOSPC', 'EROFS', 'EPERM', 'EEXIST'];

const noLeader = (cause: unknown): FsError =>
  new FsError('EAGAIN', 'no leader of the cluster answers', { cause });

/** The logins of a gateway, composed with its cluster. */
export function clusterLogins({ desk, logger, ...components }: ClusterLoginsComponents): GatewayLogins {
  const { tokens } = components;
  return new GatewayLogins({
    ...components,
    async settings() {
      const rows = rowsAtLeader(desk.cluster(TOKEN_CLIENTS_TIMEOUT_MS));
      try {
        return (await new SettingStore(LOGIN, rows, tokens.clusterKey?.settingsWrap).read()).settings;
      } catch (error) {
        // A leader of the last release refuses the question, and has no such settings.
        if (error instanceof CliError && !(error instanceof GaveUpError)) return undefined;
        throw noLeader(error);
      }
    },
    async change(change, name) {
      const clients = await askForClients(desk.cluster(), change, name).catch((error: unknown) => {
        const isRefusal = error instanceof CliError && !(error instanceof GaveUpError);
        throw isRefusal ? new FsError('EACCES', error.message) : noLeader(error);
      });
      return clients[0]?.rights;
    },
    async makeHome(client, quota, remote) {
      const login = { name: client.name, keyId: client.directory!.pageKeyId, remote };
      try {
        return await desk.change(login, (flags) => provideFirstHome(client, flags.desk!, quota));
      } catch (error) {
        // Another attempt would meet the same obstacle, which must not keep her out.
        const isLasting =
          error instanceof GatewayError || (error instanceof FsError && LASTING.includes(error.code));
        if (!isLasting) throw error;
        logger.warn(
          { name: client.name, problem: error.message },
          'a person from the directory gets no home',
        );
        return undefined;
      }
    },
  });
}
