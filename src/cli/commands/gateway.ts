import { X509Certificate } from 'node:crypto';
import { type ClusterFlags, clientOf, findServers } from '../../admin/discovery/find-servers.ts';
import { awaitServers, isPending } from '../../admin/gateway/await-servers.ts';
import { GATEWAY } from '../../admin/gateway/gateway-setting.ts';
import { enabledSettings, type GatewayChange, lockedError } from '../../admin/gateway/next-settings.ts';
import { clusterReport, type ServerReport } from '../../admin/health/cluster-report.ts';
import { CONTENT_KEY_ADVICE, holderOf, unableToServe } from '../../admin/health/gateway-risks.ts';
import { needLevel } from '../../admin/need-level.ts';
import { processWrap } from '../../admin/settings/process-wrap.ts';
import { rowsAtLeader, SettingStore } from '../../admin/settings/setting-store.ts';
import { msOfInstant } from '../../base/instant.ts';
import { LEVEL } from '../../core/namespace/level.ts';
import { readCertificate } from '../../daemon/gateway/http-certificate.ts';
import type { GatewaySettings, GatewayState } from '../../gen/ringfs/v1/gateway.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { expiresMsOf } from '../../io/tls/web-certificate.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { printLines, report } from '../../text/output.ts';
import type { GatewayEnableFlags, GatewayShowFlags } from '../definitions/gateway.ts';

const OFF = 'the gateway is off';

function storeOf(flags: ClusterFlags): SettingStore<GatewaySettings, GatewayState> {
  return new SettingStore(GATEWAY, rowsAtLeader(clientOf(flags)), processWrap());
}

const serversNow = async (flags: ClusterFlags): Promise<readonly ServerReport[]> =>
  (await clusterReport(findServers(flags))).servers;

/** The settings without the private key. */
function shownOf({ isEnabled, port, names, certificate, isAuthority }: GatewaySettings) {
  const { fingerprint256: sha256, subjectAltName = '' } = new X509Certificate(certificate);
  return {
    isEnabled,
    port,
    names: isAuthority ? names : subjectAltName.split(', ').map((name) => name.replace(/^[^:]*:/, '')),
    isAuthority,
    sha256,
    expires: isAuthority ? null : new Date(expiresMsOf(certificate)).toISOString(),
  };
}

function certificateLines({ names, expires, sha256 }: ReturnType<typeof shownOf>): string[] {
  if (expires !== null) return [`certificate: for ${names.join(', ')}, until ${expires.slice(0, 10)}`];
  return [
    `certificates: for ${['each server', ...names].join(', ')}; the cluster makes and renews them`,
    `their authority has the SHA-256 ${sha256}`,
    'devices must trust it: ringfs gateway show --certificate > ringfs.crt',
  ];
}

function stateText(server: ServerReport, servers: readonly ServerReport[]): string {
  const { state, url, problem, advice = 'see its log' } = server.gateway ?? {};
  const holder = holderOf(server, servers);
  if (holder !== undefined) return `waits for the port, which ${holder} has`;
  if (state === undefined) return 'is down, and follows the settings when it is back';
  if (state === 'failed') return `cannot serve: ${problem}; ${advice}`;
  if (state === 'keyless') return 'does not serve, because it lacks the content key';
  return state === 'serving' ? `serves ${url}` : `is ${state}`;
}

/** The nodes of disks have no gateway. */
const listed = (servers: readonly ServerReport[]): ServerReport[] =>
  servers.filter(({ gateway, health }) => gateway !== undefined || health === 'down');

function print(
  flags: ClusterFlags,
  settings: GatewaySettings | undefined,
  servers: readonly ServerReport[],
  ...last: string[]
): void {
  const gateway = settings === undefined ? null : shownOf(settings);
  const states = listed(servers).map(({ id, gateway: own }) => ({
    id,
    state: own?.state ?? 'down',
    url: own?.url ?? null,
    problem: own?.problem ?? null,
  }));
  const isOn = gateway?.isEnabled === true;
  const told = listed(servers).filter((server) => isOn || server.gateway?.state !== 'off');
  report(flags, { gateway, servers: states }, [
    ...told.map((server) => `${server.id} ${stateText(server, servers)}`),
    ...(isOn ? certificateLines(gateway) : []),
    ...last,
  ]);
}

function changeOf({ port, names, cert, certKey, newAuthority }: GatewayEnableFlags): GatewayChange {
  if (cert === undefined) {
    if (certKey === undefined) return { port, names, newAuthority };
    throw usageError('--cert-key needs --cert', 'name the file of the certificate too');
  }
  try {
    return { port, names, certificate: readCertificate({ cert, key: certKey ?? cert }) };
  } catch (error) {
    throw new CliError(`no usable certificate: ${(error as Error).message}`, 'correct --cert and --cert-key');
  }
}

/** Throws CliError if no server could serve. */
function checkCluster(servers: readonly ServerReport[], port: number): void {
  const leader = servers.find(({ raft }) => raft?.role === 'leader');
  if (leader?.cluster !== undefined) needLevel(leader.cluster, LEVEL.settings, 'the gateway needs');
  const needed = leader?.gateway?.neededContentKey;
  if (needed !== undefined && !servers.some(({ gateway }) => gateway?.ownContentKey === needed)) {
    throw new CliError(
      'the files are encrypted, and no server that runs has the content key, which a gateway needs',
      `${CONTENT_KEY_ADVICE}, or run a gateway on another machine: see docs/reference/gateway.md`,
    );
  }
  const owner = servers.find(({ address }) => address.endsWith(`:${port}`));
  if (owner !== undefined) {
    throw new CliError(`${owner.id} itself listens on port ${port}`, 'choose another with --port');
  }
}

/** Waits until the servers have applied the stored settings, and prints what they do. */
async function settle(flags: ClusterFlags): Promise<readonly ServerReport[]> {
  const { row, settings } = await storeOf(flags).read();
  const servers = await awaitServers(findServers(flags), row.version, flags.timeout * 1_000);
  const late = servers.filter((server) => isPending(server, row.version)).map(({ id }) => id);
  print(flags, settings, servers, ...(settings?.isEnabled === true || late.length > 0 ? [] : [OFF]));
  if (late.length === 0) return servers;
  throw new CliError(
    `the settings are stored, but ${late.join(', ')} did not apply them in time`,
    'see: ringfs gateway show',
  );
}

export async function runGatewayEnable(flags: GatewayEnableFlags): Promise<void> {
  const change = changeOf(flags);
  const nowMs = msOfInstant(new SystemTimers().wallTime());
  const store = storeOf(flags);
  const planned = enabledSettings(await store.read(), change, nowMs);
  if (processWrap() === undefined) {
    throw new CliError(
      'the gateway needs a cluster with a key, which proves logins',
      'see: ringfs key --help',
    );
  }
  checkCluster(await serversNow(flags), planned.port);
  if (flags.dryRun === true) {
    const { sha256, ...gateway } = shownOf(planned);
    const of = gateway.isAuthority
      ? 'certificates from the cluster'
      : `a certificate until ${gateway.expires}`;
    return report(flags, { gateway }, `would serve the gateway at port ${planned.port}, with ${of}`);
  }
  await storeOf(flags).change(async (stored) => ({
    settings: enabledSettings(stored, change, nowMs),
    state: {},
  }));
  const servers = await settle(flags);
  const failed = unableToServe(servers);
  if (failed.length === 0 && servers.some(({ gateway }) => gateway?.state === 'serving')) return;
  throw new CliError(
    `the settings are stored, but ${failed.map(({ id }) => id).join(', ') || 'the servers'} cannot serve the gateway`,
    'each server keeps trying; see: ringfs gateway show',
  );
}

export async function runGatewayDisable(flags: ClusterFlags): Promise<void> {
  const store = storeOf(flags);
  const { settings, isLocked } = await store.read();
  if (settings?.isEnabled === true || isLocked) {
    if (flags.dryRun === true) return report(flags, {}, 'would turn the gateway off');
    // Settings that this key does not open can only be removed.
    await store.change(async ({ settings: before, state }) => ({
      settings: before && { ...before, isEnabled: false },
      state,
    }));
  }
  await settle(flags);
}

export async function runGatewayShow(flags: GatewayShowFlags): Promise<void> {
  const { settings, isLocked } = await storeOf(flags).read();
  if (isLocked) throw lockedError();
  if (flags.certificate !== true) {
    return print(flags, settings, await serversNow(flags), ...(settings?.isEnabled === true ? [] : [OFF]));
  }
  if (settings === undefined) throw new CliError('there is no certificate yet', 'see: ringfs gateway enable');
  printLines(settings.certificate.trimEnd().split(/\r?\n/));
}
