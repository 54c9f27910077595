import path from 'node:path';
import type { FolderResult } from '../../daemon/sync/synced-folder.ts';
import { STATE_DIRECTORY } from '../../ports/local-folder.ts';
import type { Step } from '../../sync/plan.ts';
import { formatBytes, numbered, printJson } from '../../text/output.ts';
import { printable, shown, warn } from '../../text/terminal-text.ts';
import type { SyncFlags } from '../definitions/sync.ts';

/** Problems that are printed. More would hide the first ones. */
const PROBLEMS_SHOWN_MAX = 20;

/** The output of --dry-run. */
export function reportPlan(plan: Pick<FolderResult, 'steps' | 'problems'>, { json }: SyncFlags): void {
  const steps = plan.steps.filter(isVisible);
  if (json === true) {
    printJson({ steps: steps.map(describe), problems: plan.problems });
    return;
  }
  process.stdout.write(`${[...steps.map(lineOf), countOf(steps)].join('\n')}\n`);
  if (plan.problems.length > 0) warn(problemsOf(plan, 'can'));
}

export function reportResult(result: FolderResult, flags: SyncFlags): void {
  const { conflicts, problems, sentBytes, trashed } = result;
  const changes = result.steps.filter(isVisible);
  if (flags.json === true) {
    printJson({ steps: changes.map(describe), conflicts, problems, sentBytes, trashed });
    return;
  }
  const lines = flags.verbose === true ? changes.map(lineOf) : [];
  for (const { path: name, copy } of conflicts) {
    lines.push(shown(`conflict: your version of ${name} is now ${copy}`));
  }
  lines.push(`${countOf(changes)}, ${formatBytes(sentBytes)} sent`);
  const trashes = new Set(
    trashed.map(({ keptAt, path: name }) => path.dirname(keptAt.slice(0, -name.length))),
  );
  if (trashes.size > 0) {
    const kept = `kept for ${numbered(flags.trashDays, 'day')} in ${[...trashes].join(' and ')}`;
    warn(printable(`${numbered(trashed.length, 'deleted or replaced file')}, ${kept}`));
  }
  process.stdout.write(`${lines.join('\n')}\n`);
}

/** Empty if there are none. */
export function problemsOf({ problems }: Pick<FolderResult, 'problems'>, verb = 'could'): string {
  if (problems.length === 0) return '';
  const listed = problems
    .slice(0, PROBLEMS_SHOWN_MAX)
    .map(({ path: name, reason }) => printable(`${name}: ${reason}`));
  if (problems.length > listed.length) listed.push(`and ${problems.length - listed.length} more`);
  if (problems.some(({ reason }) => /^(?:ENOSPC|EDQUOT)(?!.*in the cluster)/.test(reason))) {
    listed.push(`the trash takes space too: see ${STATE_DIRECTORY}/trash`);
  }
  return `not everything ${verb} be synced\n  ${listed.join('\n  ')}`;
}

const countOf = ({ length }: readonly Step[]): string => numbered(length, 'change');

/** Some steps change only the index. */
export function isVisible(step: Step): boolean {
  if (step.action === 'forget') return false;
  if (step.action !== 'record') return true;
  return Object.keys(step.setLocal).length + Object.keys(step.setRemote).length > 0;
}

const WORDS: Readonly<Record<Step['action'], string>> = {
  upload: 'to the cluster',
  download: 'from the cluster',
  reconcile: 'changed on both sides',
  'step-aside': 'changed on both sides',
  'remove-local': 'deleted here',
  'remove-remote': 'deleted in the cluster',
  'move-local': 'renamed here',
  'move-remote': 'renamed in the cluster',
  record: 'mode or time',
  forget: 'gone',
};

const WORDS_WIDTH = Math.max(...Object.values(WORDS).map((word) => word.length));

const describe = (step: Step): { action: string; path: string; to?: string } => ({
  action: step.action,
  path: step.path,
  ...('to' in step ? { to: step.to } : {}),
});

const lineOf = (step: Step): string =>
  shown(`${WORDS[step.action].padEnd(WORDS_WIDTH)}  ${step.path}${'to' in step ? ` -> ${step.to}` : ''}`);
