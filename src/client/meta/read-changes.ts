import { errnoName, FsError } from '../../base/errno.ts';
import type { ChangesPage, ReadChanges } from '../../gen/ringfs/v1/journal.ts';
import { CLIENT_BACKOFF } from '../limits.ts';
import type { ClientState } from './client-state.ts';

/** See MetaService.readChanges. */
export async function readChanges(
  state: Pick<ClientState, 'requests' | 'deadline'>,
  request: ReadChanges,
  signal: AbortSignal | undefined,
): Promise<ChangesPage> {
  const deadline = state.deadline('watch', signal);
  for (;;) {
    const page = await state.requests.ask('readChanges', request, deadline).then(
      ({ value }) => value,
      async (error: unknown) => {
        // The session has expired. The cursor outlives it.
        if (!(error instanceof FsError) || error.code !== 'ESTALE') throw error;
        await deadline.sleep(CLIENT_BACKOFF.maxMs, error);
      },
    );
    if (page === undefined) continue;
    if (page.refusal === undefined) return page;
    throw new FsError(errnoName(page.refusal.errno), page.refusal.reason);
  }
}
