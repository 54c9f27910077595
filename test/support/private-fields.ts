/** Reads all fields of an object as a debugger does, also those that begin with `#`. */
import { Session } from 'node:inspector';

/** Objects pass to and from the inspector through this one, which is a global of that name. */
const PROBE = 'ringfsProbe';
const probe: { object?: object; values?: unknown[] | undefined } = {};
const namesByClass = new Map<unknown, string[]>();
let session: Session | undefined;

interface Remote {
  readonly objectId?: string;
}

/** A session within the thread opens no port, and answers at once. */
function post<T>(method: string, parameters: object): T | undefined {
  if (session === undefined) {
    Object.defineProperty(globalThis, PROBE, { value: probe });
    session = new Session();
    session.connect();
  }
  let answer: unknown;
  session.post(method, { objectGroup: PROBE, ...parameters }, (_, result) => {
    answer = result;
  });
  return answer as T | undefined;
}

/** Returns the private names of the probe's object, and leaves their values in the probe. */
function discover(): string[] {
  const { objectId } = post<{ result: Remote }>('Runtime.evaluate', {
    expression: `${PROBE}.object`,
  })!.result;
  const { privateProperties = [] } = post<{ privateProperties?: { name: string; value?: Remote }[] }>(
    'Runtime.getProperties',
    { objectId, ownProperties: true },
  )!;
  const found = privateProperties.filter(({ value }) => value !== undefined);
  post('Runtime.callFunctionOn', {
    objectId,
    functionDeclaration: `(...values) => { ${PROBE}.values = values; }`,
    arguments: found.map(({ value }) => value),
  });
  post('Runtime.releaseObjectGroup', {});
  return found.map(({ name }) => name);
}

/** Faster than `discover`. Only the mode of the console reads private names outside their class. */
function read(names: readonly string[]): void {
  const expression = `void (${PROBE}.values = [${names.map((name) => `${PROBE}.object.${name}`).join()}])`;
  post('Runtime.evaluate', { expression, replMode: true });
}

/** If a class and its base have the same private name, that of the class gets a `'`. */
export function fieldsOf(object: object): Record<string, unknown> {
  Object.assign(probe, { object, values: undefined });
  let names = namesByClass.get(object.constructor);
  if (names !== undefined && new Set(names).size === names.length) read(names);
  if (names === undefined || probe.values === undefined) names = discover();
  namesByClass.set(object.constructor, names);
  const fields: Record<string, unknown> = { ...object };
  for (const [at, name] of names.entries()) fields[name in fields ? `${name}'` : name] = probe.values![at];
  return fields;
}
