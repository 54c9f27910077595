import { existsSync, readFileSync } from 'node:fs';
import * as z from 'zod';
import { CliError } from '../text/cli-error.ts';
import { refuseVersion } from '../text/json-file.ts';
import { recordFile } from './layout.ts';
import type { FileStep } from './steps.ts';

/**
 * machine.json says what a command has begun, so that its repetition makes the same choices. No
 * server or mount reads it.
 */

const FORMAT = 1;

const schema = z.object({
  /**
   * `asking`: the invitation may or may not be used. `admitted`: the record has the key. `leaving`:
   * the cluster may have retired this machine. `left`: only local steps remain.
   */
  state: z.enum(['asking', 'admitted', 'member', 'leaving', 'left']),
  command: z.enum(['init', 'join']),
  role: z.enum(['server', 'client']),
  name: z.string(),
  /** The host name at the join. Another one suggests a clone, which shares the key. */
  host: z.string().optional(),
  servers: z.array(z.string()).readonly(),
  server: z
    .object({
      advertise: z.string(),
      data: z.string(),
      roles: z.array(z.string()).readonly(),
      rejoin: z.boolean(),
      replicas: z.number().optional(),
      /** For `leave`: the directories of its further disks. */
      disks: z.array(z.string()).readonly().optional(),
      /** The cluster that the first start of the server continues. */
      restores: z.object({ identity: z.string(), name: z.string().optional() }).optional(),
    })
    .optional(),
  mount: z.string().optional(),
  /** Only of a further directory: its instance of the mount service, which names its files. */
  instance: z.string().optional(),
  /** The mount has the option `nosharecache`. */
  isSeparate: z.boolean().optional(),
  readOnly: z.boolean().optional(),
  /** `init` has made a content key. The key file may lose it later. */
  encrypts: z.boolean().optional(),
  /** `init --restore` fills the cluster from the backup with this id. */
  restore: z.object({ backup: z.string(), hasOldKey: z.boolean() }).optional(),
  /** The user as which root acts on a client, as of its admission. */
  rootActsAs: z.number().optional(),
  /** Lets the same machine use the invitation again. */
  claim: z.string().optional(),
  /** Text of the key file, until the machine is a member. */
  key: z.string().optional(),
  /** For `leave`: the key that the settings have named. */
  keyFile: z.string().optional(),
  /** For `leave`: the key file may be the only one of its kind, so it is not deleted. */
  keepsKey: z.boolean().optional(),
  /** Name of the folders for what `leave` keeps. */
  leftFolder: z.string().optional(),
  /** The machine leaves without the cluster's consent. */
  isForced: z.boolean().optional(),
});

export type MachineRecord = Readonly<z.infer<typeof schema>>;
export type ServerRecord = NonNullable<MachineRecord['server']>;

/** Undefined if no command has begun. Throws CliError. */
export function readRecord(instance?: string): MachineRecord | undefined {
  const file = recordFile(instance);
  if (!existsSync(file)) return undefined;
  try {
    const raw: unknown = JSON.parse(readFileSync(file, 'utf8'));
    refuseVersion(file, raw, { oldest: FORMAT, newest: FORMAT });
    return { ...schema.parse(raw), instance };
  } catch (error) {
    if (error instanceof CliError) throw error;
    // The message of a parser could quote the key.
    throw new CliError(
      `${file} is damaged`,
      `remove it; servers, mounts and ringfs leave${instance === undefined ? '' : ' DIR'} work without this file`,
    );
  }
}

export const recordStep = (record: MachineRecord): FileStep => ({
  kind: 'file',
  path: recordFile(record.instance),
  text: `${JSON.stringify({ format: FORMAT, ...record }, null, 2)}\n`,
  mode: 0o600,
  isSecret: true,
  replaces: true,
});
