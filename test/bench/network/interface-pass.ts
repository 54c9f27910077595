/**
 * The rows of the interfaces. Idle servers cost CPU time, so a system runs only while rows need it.
 */
import semver from 'semver';
import { REPOSITORY } from '../../support/releases/fixtures.ts';
import { type InterfaceResults, otherBuildName } from '../compare/results.ts';
import { Worker } from '../compare/worker.ts';
import { ROW_GROUPS, type RowPlan } from '../interfaces/plan.ts';
import type { Row, Turn } from '../interfaces/row.ts';
import { type Contestant, type RowJob, Turns } from '../interfaces/turns.ts';
import { describeMachine, isInstalled, missingPrograms } from './machine.ts';
import type { Lab, Options } from './options.ts';
import { Site } from './site.ts';
import { type Service, versionOf } from './systems/recipe.ts';
import { ringfsService } from './systems/ringfs-service.ts';
import { SERVICES } from './systems/services.ts';

/** The peer that shows what a feature or the library costs. */
const DEFAULT = 'a plain RingFS mount';

interface Entrant {
  /** Entrants with the same key share their processes. */
  readonly key: string;
  readonly name: string;
  readonly kind: Turn['kind'];
  readonly service: Service;
}

interface Running extends Pick<Contestant, 'system' | 'sides' | 'asGateway' | 'broken'> {
  kill(): void;
}

function entrantsOf({ layout = 'main', peers }: Row, options: Options): Entrant[] {
  const own = `${REPOSITORY}/ringfs`;
  const builds = [own, ...options.others].map((command, at): Entrant => {
    const name = at === 0 ? 'RingFS' : otherBuildName(at - 1);
    return {
      key: `${name} (${layout})`,
      name,
      kind: 'ringfs',
      service: ringfsService(name, command, layout),
    };
  });
  const rivals = peers.flatMap((kind): Entrant[] => {
    if (kind === 'default') {
      return [{ key: 'RingFS (main)', name: DEFAULT, kind, service: ringfsService('RingFS', own, 'main') }];
    }
    const service = SERVICES[kind];
    return options.services.includes(kind) ? [{ key: service.name, name: service.name, kind, service }] : [];
  });
  return [...builds, ...rivals];
}

async function start({ key, service }: Entrant, rows: readonly Row[], site: Site): Promise<Running> {
  const { clients, gateways, servers } = site;
  const running = {
    sides: { mounts: clients.namespace, gateways: gateways.namespace, servers: servers.namespace },
    asGateway: ['nsenter', `--target=${gateways.pid}`, '--uts'],
    kill: () => site.kill(),
  };
  try {
    const system = await service.start(site, new Set(rows.flatMap(({ uses = [] }) => uses)));
    console.error(`${key} is ready after ${Math.round(process.uptime())} s`);
    return { ...running, system };
  } catch (error) {
    console.error(`${key} has not started: ${(error as Error).message}\n${site.endOfLog()}`);
    site.kill();
    return { ...running, system: {}, broken: 'the system has not started' };
  }
}

const distinct = (entrants: readonly Entrant[], field: 'key' | 'name'): Entrant[] =>
  entrants.filter((entrant, at) => entrants.findIndex((other) => other[field] === entrant[field]) === at);

/** Says so if the system is skipped. */
function isUsable(service: Service): boolean {
  if (!isInstalled(service)) return false;
  const { name, oldestVersion } = service;
  if (oldestVersion === undefined) return true;
  const version = versionOf(service);
  const isTooOld = semver.lt(semver.coerce(version) ?? oldestVersion, oldestVersion);
  if (isTooOld) console.error(`${name} is skipped; found ${version}, but the rows need ${oldestVersion}`);
  return !isTooOld;
}

/** The chosen rows with their installed systems, and the names of the other peers. */
function lineUp(plan: RowPlan, options: Options): { entrants: Map<Row, Entrant[]>; missing: string[] } {
  const rows = Object.values(ROW_GROUPS)
    .flat()
    .filter(({ name }) => plan.names.includes(name));
  const all = distinct(
    rows.flatMap((row) => entrantsOf(row, options)),
    'key',
  );
  const absent = all.filter(({ key, service }) => !isUsable({ ...service, name: key }));
  const entrants = rows
    .map((row) => [row, entrantsOf(row, options)] as const)
    .filter(([, [own]]) => missingPrograms(own!.service.programs).length === 0)
    .map(([row, each]): [Row, Entrant[]] => [
      row,
      each.filter(({ key }) => !absent.some((other) => other.key === key)),
    ]);
  return { entrants: new Map(entrants), missing: absent.map(({ key }) => key) };
}

export async function runInterfacePass(
  { options, scratch, far, link, save }: Lab,
  plan: RowPlan,
): Promise<void> {
  const { entrants, missing } = lineUp(plan, options);
  const systems = distinct([...entrants.values()].flat(), 'name');
  const frame: Omit<InterfaceResults, 'rows'> = {
    date: new Date().toISOString().slice(0, 10),
    commands: [options.rowsCommand],
    machine: describeMachine(scratch),
    link,
    systems: systems.map(({ name, service }) => ({
      name,
      version: versionOf(service),
      syncs: service.syncs,
    })),
    missing,
  };
  const turns = new Turns(plan, {
    worker: new Worker<RowJob>(`${import.meta.dirname}/../interfaces/worker-main.js`),
    sources: `${scratch}/sources`,
    patience: Math.max(1, options.passes[0].rttMs / 2),
    report(line) {
      console.error(`${Math.round(process.uptime())} s, ${line}`);
      save({ interfaces: { ...frame, rows: turns.results } });
    },
  });
  const running = new Map<string, Running>();
  const waiting = new Set(entrants.keys());
  const rowsOf = (key: string): Row[] =>
    [...waiting].filter((row) => entrants.get(row)!.some((each) => each.key === key));
  let sites = 0;
  for (const [group, all] of Object.entries(ROW_GROUPS)) {
    const rows = all.filter((row) => waiting.has(row));
    const due = distinct(
      rows.flatMap((row) => entrants.get(row)!),
      'key',
    ).filter(({ key }) => !running.has(key));
    await Promise.all(
      due.map(async (entrant) => {
        const site = await Site.open(`${scratch}/system-${++sites}`, sites, far);
        running.set(entrant.key, await start(entrant, rowsOf(entrant.key), site));
      }),
    );
    await turns.run(group, rows, (row) =>
      entrants.get(row)!.map(({ key, name, kind }) => {
        const { kill: _, ...found } = running.get(key)!;
        return {
          ...found,
          name,
          kind,
          folder: `${scratch}/client-${systems.findIndex((each) => each.name === name)}`,
        };
      }),
    );
    for (const row of rows) waiting.delete(row);
    for (const [key, system] of running) {
      if (rowsOf(key).length === 0 && running.delete(key)) system.kill();
    }
  }
}
