import { readFile, stat } from 'node:fs/promises';
import * as z from 'zod';
import type { Logger } from '../../ports/logger.ts';
import type { S3Access, S3Keys } from '../../protocols/s3/access.ts';
import { CliError } from '../../text/cli-error.ts';
import { problemsOf } from '../../text/json-file.ts';
import { adviceFor, spelledAs } from '../../text/spelling.ts';
import { parseYamlFile } from '../../text/yaml-file.ts';

/** An object whose keys may have any spelling that spelledAs() accepts. */
function fields<S extends z.ZodRawShape>(shape: S): z.ZodType<z.infer<z.ZodObject<S>>> {
  const names = Object.keys(shape);
  return z.preprocess((value, context) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
    const named: Record<string, unknown> = {};
    for (const [key, item] of Object.entries(value)) {
      const name = spelledAs(key, names);
      if (name === undefined) context.addIssue(`unknown key '${key}'; ${adviceFor(key, names, 'keys')}`);
      else if (name in named) context.addIssue(`${name} is there twice`);
      else named[name] = item;
    }
    return named;
  }, z.object(shape));
}

const schema = fields({
  keys: z
    .array(
      fields({
        accessKey: z
          .string()
          .regex(/^[^\s/,]{1,128}$/, 'has up to 128 characters, and no spaces, commas or slashes'),
        secretKey: z.string().min(8, 'needs at least 8 characters'),
        buckets: z.array(z.string()).optional(),
        readOnly: z.stringbool({ error: 'must be true or false' }).optional(),
      }),
    )
    .min(1),
});

type Entry = z.infer<typeof schema>['keys'][number];

function accessOf({ accessKey, secretKey, buckets, readOnly = false }: Entry): S3Access {
  const mayRead = (bucket: string): boolean => buckets === undefined || buckets.includes(bucket);
  // No client has a name with a colon, so history tells the two kinds of keys apart.
  const name = `s3:${accessKey}`;
  return { secret: secretKey, name, mayRead, mayWrite: (bucket) => !readOnly && mayRead(bucket) };
}

/** Access keys in a YAML file, which is read again when it has changed. */
export class S3KeysFile implements S3Keys {
  readonly #file: string;
  readonly #logger: Logger;
  #keys: ReadonlyMap<string, S3Access> = new Map();
  /** Distinguishes states of the file. */
  #state = '';
  #reading: Promise<void> | undefined;

  private constructor(file: string, logger: Logger) {
    this.#file = file;
    this.#logger = logger;
  }

  /** Throws CliError if the file cannot be used. */
  static async open(file: string, logger: Logger): Promise<S3KeysFile> {
    const keys = new S3KeysFile(file, logger);
    await keys.#read();
    return keys;
  }

  async find(accessKey: string): Promise<S3Access | undefined> {
    this.#reading ??= this.#readAgain().finally(() => {
      this.#reading = undefined;
    });
    await this.#reading;
    return this.#keys.get(accessKey);
  }

  /** A file that is being edited must not stop the gateway, so the last good keys stay. */
  async #readAgain(): Promise<void> {
    const before = this.#state;
    try {
      await this.#read();
    } catch (error) {
      if (this.#state !== before) this.#logger.warn({ err: error }, 'the S3 keys are still those of before');
    }
  }

  async #read(): Promise<void> {
    const refuse = (reason: string, advice: string): never => {
      throw new CliError(`the S3 keys in ${this.#file} cannot be used: ${reason}`, advice);
    };
    const found = await stat(this.#file).catch((error: unknown) => error as Error);
    const state =
      found instanceof Error ? found.message : `${found.ino} ${found.mtimeMs} ${found.ctimeMs} ${found.size}`;
    if (state === this.#state) return;
    this.#state = state;
    if (found instanceof Error) {
      return refuse(found.message, 'create the file as docs/reference/s3.md describes it');
    }
    if ((found.mode & 0o077) !== 0) {
      return refuse('other users may read them', `run: chmod 600 ${this.#file}`);
    }
    const parsed = schema.safeParse(
      await this.#parse().catch((error: Error) => refuse(error.message, 'correct it')),
      { error: ({ input }) => (input === undefined || input === null ? 'is missing' : undefined) },
    );
    if (!parsed.success) {
      return refuse(problemsOf(parsed.error), 'write it as docs/reference/s3.md describes it');
    }
    const entries = parsed.data.keys.map((entry) => [entry.accessKey, accessOf(entry)] as const);
    this.#keys = new Map(entries);
    if (this.#keys.size < entries.length) refuse('it has the same accessKey twice', 'remove one of them');
    this.#logger.info({ file: this.#file, keys: entries.length }, 'the S3 keys were read');
  }

  async #parse(): Promise<unknown> {
    return parseYamlFile(await readFile(this.#file)).written ?? {};
  }
}
