/**
 * What `init`, `join`, `leave` and `install` do to a machine. A plan is a list of these steps, and
 * has only those that are not done yet. `--dry-run` prints the list that a run would execute.
 */

/** The user and group of servers. The units name it too. */
export const SERVICE_USER = 'ringfs';

export interface FileStep {
  readonly kind: 'file';
  readonly path: string;
  readonly text: string;
  readonly mode: number;
  /** The group is SERVICE_USER. */
  readonly isForService?: boolean;
  /** Default: root. */
  readonly owner?: { readonly uid: number; readonly gid: number };
  readonly isSecret?: boolean;
  /** Without this, the step fails if the file exists. */
  readonly replaces?: boolean;
}

/** Requests to the cluster. The command supplies their code. */
export type ClusterTask = 'redeem' | 'begin' | 'restore' | 'enrol' | 'retire' | 'revoke';

export type Step =
  | FileStep
  | { readonly kind: 'copy'; readonly from: string; readonly path: string }
  | { readonly kind: 'link'; readonly path: string; readonly target: string }
  | { readonly kind: 'user' }
  | { readonly kind: 'folder'; readonly path: string; readonly isForService?: boolean }
  | { readonly kind: 'guard' | 'unguard' | 'remove' | 'remount' | 'own'; readonly path: string }
  | { readonly kind: 'mark'; readonly path: string; readonly virtualNodes: number | undefined }
  | { readonly kind: 'unmount'; readonly path: string; readonly force: boolean }
  | { readonly kind: 'move'; readonly path: string; readonly folder: string }
  | { readonly kind: 'start' | 'stop'; readonly unit: string }
  /** `mayWait`: the cluster may have no leader yet, so systemd repeats a reload that fails. */
  | { readonly kind: 'refresh'; readonly unit: string; readonly mayWait: boolean }
  | { readonly kind: 'restart'; readonly unit: string; readonly waits?: boolean }
  | { readonly kind: 'reload' }
  | { readonly kind: 'cluster'; readonly task: ClusterTask; readonly name: string };

/** A verb, its past tense, and the rest of the sentence. */
type Phrase = readonly [verb: string, past: string, rest: string];

const TASKS: Readonly<Record<ClusterTask, (name: string) => Phrase>> = {
  redeem: (name) => ['use', 'used', `the invitation for ${name}`],
  begin: (name) => ['begin', 'began', `the cluster on ${name}`],
  restore: () => ['restore', 'restored', 'the backup'],
  enrol: (name) => ['add', 'added', `${name} to the cluster`],
  retire: (name) => ['take', 'took', `${name} out of the cluster`],
  revoke: (name) => ['revoke', 'revoked', `the key of ${name}`],
};

function phraseOf(step: Step): Phrase {
  switch (step.kind) {
    case 'file':
      return ['write', 'wrote', step.path];
    case 'copy':
      return ['copy', 'copied', `the program to ${step.path}`];
    case 'link':
      return ['link', 'linked', `${step.path} to ${step.target}`];
    case 'user':
      return ['add', 'added', `the system user ${SERVICE_USER}`];
    case 'folder':
      return step.isForService === true
        ? ['prepare', 'prepared', `${step.path} for the user ${SERVICE_USER}`]
        : ['make', 'made', `the directory ${step.path}`];
    case 'own':
      return ['give', 'gave', `${step.path} to the user ${SERVICE_USER}`];
    case 'mark':
      return ['mark', 'marked', `${step.path} as a disk`];
    case 'guard':
      return ['protect', 'protected', `${step.path} from writes while it is not mounted`];
    case 'unguard':
      return ['make', 'made', `${step.path} an ordinary directory`];
    case 'remove':
      return ['remove', 'removed', step.path];
    case 'remount':
      return ['upgrade', 'upgraded', `the mount on ${step.path}`];
    case 'unmount':
      return ['unmount', 'unmounted', step.path];
    case 'move':
      return ['move', 'moved', `${step.path} to ${step.folder}/`];
    case 'start':
      return ['enable and start', 'enabled and started', step.unit];
    case 'stop':
      return ['disable and stop', 'disabled and stopped', step.unit];
    case 'restart':
      return ['restart', step.waits === true ? 'restarted' : 'began to restart', step.unit];
    case 'refresh':
      return ['reload', 'reloaded', step.unit];
    case 'reload':
      return ['reload', 'reloaded', 'the units of systemd'];
    case 'cluster':
      return TASKS[step.task](step.name);
  }
}

/** Such as `write /etc/ringfs/server.yaml`. */
export function actionOf(step: Step): string {
  const [verb, , rest] = phraseOf(step);
  return `${verb} ${rest}`;
}

/** Such as `wrote /etc/ringfs/server.yaml`. */
export const resultOf = (step: Step): string => phraseOf(step).slice(1).join(' ');

/** The lines of a dry run. They have the content of each file that is no secret. */
export function previewOf(step: Step): string[] {
  if (step.kind !== 'file') return [`would ${actionOf(step)}`];
  const group = step.isForService === true ? `, group ${SERVICE_USER}` : '';
  const head = `would ${actionOf(step)} (mode ${step.mode.toString(8)}${group})`;
  if (step.isSecret === true) return [`${head}, whose content is not shown`];
  const lines = step.text.trimEnd().split('\n');
  return [`${head}:`, ...lines.map((line) => `    ${line}`.trimEnd())];
}
