import { readSnapshot } from '../history/read.ts';
import { TABLE } from '../keys.ts';
import { SHOWN_SNAPSHOT } from '../mirror/row.ts';
import { MIRROR } from '../rows.ts';
import type { RowSource } from '../types.ts';
import type { OnFinding } from './finding.ts';
import { rowsOf } from './streams.ts';

/** A standby must have the snapshot that it shows. */
export async function checkMirror(source: RowSource, onFinding: OnFinding): Promise<void> {
  for await (const { value } of rowsOf(source, TABLE.mirror, MIRROR, onFinding)) {
    const moment = (await readSnapshot(source, SHOWN_SNAPSHOT))?.moment ?? 0;
    if (moment === value.shown) continue;
    onFinding({
      check: 'mirror',
      detail: `it shows the moment ${value.shown}, and has a snapshot of ${moment}`,
    });
  }
}
