/** Types the commands of the manual on its machines. Run it with `npm run test:systemd`. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { type Step, stepsOf } from '../support/manual.ts';
import { invitationsIn, Site } from './site.ts';

/** A user, and the old share with what a copy can lose: owners, modes, times and links. */
const OLD_SHARE = `useradd --uid 1001 alice; mkdir -p /mnt/nfs/home/alice; cd /mnt/nfs/home/alice
seq 300000 >thesis.tex; ln thesis.tex hard; ln -s thesis.tex soft; truncate -s 10M sparse
touch -d 2020-02-02 thesis.tex; chown -hR alice: .; chmod 750 .`;
const listing = (directory: string): string =>
  `cd ${directory}; find home/alice ! -type d -printf '%p %y %m %U:%G %s %n %Ts %l\\n' | sort; cksum home/alice/thesis.tex`;

/** What differs between two runs: times, amounts, invitations and other ids, and the leader. */
const general = (line: string): string =>
  line
    .replaceAll(/rfi1-(server|client)-\S*/g, '$1')
    .replaceAll(/\b(leader|follower)\b( host\d)?/g, 'role')
    .replaceAll(/\b[\da-f]{8,}\b|\b\d[\d.,:-]*( ?([KMGT]i?)?B\b|[KMGT]\b)?/g, '0')
    .replaceAll(/[\s─]+/g, ' ')
    .trim();

/** The first line of the page that the output lacks. `...` stands for anything. */
function missingLine(shown: readonly string[], output: string): string | undefined {
  const text = general(output);
  let at = 0;
  return shown.find((line) =>
    general(line.replaceAll(/(?<!rfi1-\S*)\.\.\./g, '\0'))
      .split('\0')
      .some((part) => {
        const found = text.indexOf(part.trim(), at);
        at = found + part.trim().length;
        return found < 0;
      }),
  );
}

describe('the manual', () => {
  const site = new Site();
  /** Printed, and not used yet. */
  const invitations: string[] = [];

  function invitationOf(kind: string): string {
    const at = invitations.findIndex((text) => text.startsWith(`rfi1-${kind}-`));
    return at < 0
      ? assert.fail(`no command has printed an invitation for a ${kind}`)
      : invitations.splice(at, 1)[0]!;
  }

  async function type({ machine, command, output: shown }: Step): Promise<string[]> {
    const asked = /^Invitation: rfi1-(server|client)-/.exec(shown[0] ?? '')?.[1];
    const typed = asked === undefined ? command : `echo ${invitationOf(asked)} | ${command}`;
    const output = await site.on(machine).run(`exec 2>&1\n${typed}`);
    invitations.push(...invitationsIn(output));
    const missing = missingLine(shown.slice(asked === undefined ? 0 : 1), output);
    return missing === undefined ? [] : [`${machine}# ${command}\n${output}\n--- it lacks: ${missing}`];
  }

  async function follow(page: string): Promise<void> {
    const steps = stepsOf(page);
    assert.ok(steps.length > 0, `${page} has no commands`);
    const differences: string[] = [];
    for (const step of steps) differences.push(...(await type(step)));
    assert.ok(differences.length === 0, `${page} shows other output:\n\n${differences.join('\n\n')}`);
  }

  before(() => site.start());
  after(() => site.remove());

  it('installs three servers and a client', async () => {
    await follow('docs/start/installing.md');
    await site.on('host1').until("ringfs status --check | grep '^ok: 3 of 3'");
    await site.on('laptop').run('findmnt -t fuse.ringfs,fuseblk.ringfs /mnt/ringfs');
  });

  it('moves the files of an NFS server', async () => {
    const laptop = site.on('laptop');
    const old = await laptop.run(`${OLD_SHARE}\n${listing('/mnt/nfs')}`);
    await follow('docs/start/from-nfs.md');
    // Root is squashed now, and cannot enter her home.
    const moved = (await laptop.run(`runuser -u alice -- sh -e <<'END'\n${listing('/')}\nEND`)).split('\n');
    assert.deepEqual(
      old.split('\n').filter((line) => !moved.includes(line)),
      [],
    );
  });
});
