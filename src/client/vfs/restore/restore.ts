import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { fileType, RENAME_NOREPLACE } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Entry } from '../../../ports/file-system.ts';
import * as op from '../op.ts';
import { Staging, type StagingName } from './staging.ts';
import { type Gaps, GapsError, Survey, type SurveyComponents } from './survey.ts';
import { type Ancestor, type BuilderComponents, type RestoreSums, TreeBuilder } from './tree-builder.ts';

export interface RestoreComponents extends Omit<BuilderComponents, 'onCopied'>, SurveyComponents {
  /** Ends after the survey. */
  readonly dryRun?: boolean | undefined;
  /** Of the source, for the list of gaps. */
  readonly path?: Uint8Array;
  /** `total` is the number of all files and directories. */
  readonly onProgress?: ((sums: RestoreSums, total: number) => void) | undefined;
}

export interface RestoreTarget extends Entry {
  /** The name that the present entry gets, in the commit in which the copy takes its place. */
  readonly aside?: Uint8Array | undefined;
  /** Directories to make around the copy, from the outside in. The first one gets `name`. */
  readonly ancestors?: readonly Ancestor[];
}

export interface RestoreOutcome extends RestoreSums {
  readonly skipped: Gaps;
}

export const nothingCopied = ({ gaps }: Survey): RestoreOutcome => ({
  files: 0,
  directories: 0,
  bytes: 0,
  skipped: gaps,
});

/** Throws GapsError. */
export function refuseGaps({ gaps }: Survey, { skipMissing, path = EMPTY_BYTES }: RestoreComponents): void {
  if (gaps.count > 0 && skipMissing !== true) throw new GapsError(gaps, Buffer.from(path).toString() || '/');
}

/**
 * Makes a copy of a file or a tree of the past. It is built in a private directory beside the
 * target, and then appears at once. Throws GapsError, and FsError: EEXIST if the target exists.
 */
export async function restore(
  components: RestoreComponents,
  attr: Attr,
  { parent, name, aside, ancestors = [] }: RestoreTarget,
  stagingName: StagingName,
): Promise<RestoreOutcome> {
  const { present, signal, path = EMPTY_BYTES, onProgress } = components;
  const source = { name, ino: attr.ino, type: fileType(attr), attr };
  const survey = new Survey(components);
  await survey.add(source, path);
  refuseGaps(survey, components);
  if (components.dryRun === true) return nothingCopied(survey);
  const staging = new Staging(present, await present.getattr(parent, signal), stagingName, signal);
  const onCopied = (sums: RestoreSums): void => onProgress?.(sums, survey.entries + ancestors.length);
  const builder = new TreeBuilder({ ...components, onCopied }, staging.queue);
  const move = { parent, name, newParent: parent, flags: RENAME_NOREPLACE };
  const clearing = aside === undefined ? [] : [op.rename({ ...move, newName: aside })];
  await staging.during(async () => {
    await builder.copy(source, await staging.directory(), ancestors);
    await staging.queue.flush();
    await present.commit([...clearing, staging.moveOut(name, parent), ...staging.removal()], {
      uid: stagingName.uid,
    });
  });
  await present.durable();
  return { ...builder.sums, skipped: survey.gaps };
}
