/** Reads all fields of an object as a debugger does, also those that begin with `#`. */
import { Session } from 'node:inspector';
import { promiseHooks } from 'node:v8';

/** Objects pass to and from the inspector through this one, which is a global of that name. */
const PROBE = 'ringfsProbe';
const probe: { object?: object; values?: unknown[]; reader?: Reader | undefined } = {};
const classes = new Map<unknown, { readonly names: string[]; readonly reader: Reader | undefined }>();
/** Node.js 24 aborts if it collects such a promise before the inspector has answered. */
const evaluations: Promise<unknown>[] = [];
let session: Session | undefined;

type Reader = (object: object) => unknown[];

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
function readerOf(names: readonly string[]): Reader | undefined {
  if (new Set(names).size < names.length) return undefined;
  probe.reader = undefined;
  const expression = `void (${PROBE}.reader = (o) => [${names.map((name) => `o.${name}`).join()}])`;
  const stop = promiseHooks.onInit((promise) => void evaluations.push(promise));
  post('Runtime.evaluate', { expression, replMode: true });
  stop();
  return probe.reader;
}

/** If a class and its base have the same private name, that of the class gets a `'`. */
export function fieldsOf(object: object): Record<string, unknown> {
  probe.object = object;
  const known = classes.get(object.constructor);
  const names = known?.reader === undefined ? discover() : known.names;
  const values = known?.reader?.(object) ?? probe.values!;
  if (known === undefined) classes.set(object.constructor, { names, reader: readerOf(names) });
  const fields: Record<string, unknown> = { ...object };
  for (const [at, name] of names.entries()) fields[name in fields ? `${name}'` : name] = values[at];
  return fields;
}
