import { isDeepStrictEqual } from 'node:util';
import { CliError } from '../text/cli-error.ts';
import { openSurvey, type Survey, type SurveyHead } from './survey.ts';

/**
 * One survey for each server, from directories of this machine and from files. Throws CliError if
 * two contradict each other, or if one is of another cluster.
 */
export async function joinSurveys(
  clusterId: string,
  local: readonly Survey[],
  files: readonly string[],
): Promise<readonly Survey[]> {
  const surveys = [...local];
  for (const file of files) surveys.push(await openSurvey(file));
  const byServer = new Map<string, Survey>();
  for (const survey of surveys) {
    const { source, head } = survey;
    if (head.clusterId !== clusterId) {
      throw new CliError(
        `${source} is of the cluster '${head.clusterId}', not of '${clusterId}'`,
        'leave it out',
      );
    }
    const first = byServer.get(head.serverId) ?? survey;
    byServer.set(head.serverId, first);
    if (isDeepStrictEqual(essence(first.head), essence(head))) continue;
    throw new CliError(
      `${source} and ${first.source} differ: server ${head.serverId} has run since its survey`,
      'stop all servers, make all surveys again, and use only those',
    );
  }
  return [...byServer.values()];
}

const essence = ({ blocksDigest, end }: SurveyHead): unknown[] => [
  blocksDigest,
  end?.index,
  end?.term,
  end?.currentTerm,
];
