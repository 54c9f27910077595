/** `ringfs init`, `join`, `leave` and `install` on machines of their own, with real servers. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { after, before, describe, it } from 'node:test';
import { freePorts } from '../support/processes/free-ports.ts';
import { SetupMachine } from '../support/processes/setup-machine.ts';
import { until } from '../support/processes/test-cluster.ts';

const SECRET = /rfi1-|rfs1\.|PRIVATE KEY/;
const CONF = '/etc/ringfs/mount/main.conf';
/** Each format of a file has a character here that it must quote. */
const ODD = `/mnt/a "b" $c %d \\e #ü`;

const machines: SetupMachine[] = [];
let [host1, host2, laptop] = machines as [SetupMachine, SetupMachine, SetupMachine];
let [at1, at2] = ['', ''];
let invitations: string[] = [];

async function newMachine(name: string): Promise<SetupMachine> {
  const machine = await SetupMachine.start(name);
  machines.push(machine);
  return machine;
}

before(async () => {
  const port = await freePorts(2);
  [at1, at2] = [`127.0.0.1:${port}`, `127.0.0.1:${port + 1}`];
  [host1, host2, laptop] = [
    await newMachine('host1.example'),
    await newMachine('host2'),
    await newMachine('laptop'),
  ];
});
after(() => Promise.all(machines.map((machine) => machine.remove())));

/** The script must fail with `message`, and change nothing. */
async function refuses(machine: SetupMachine, script: string, message: RegExp): Promise<void> {
  const before = await machine.state();
  const { code, stdout, stderr } = await machine.attempt(script);
  assert.match(stderr, message);
  assert.ok(code === 1 || code === 2, `status ${code}`);
  assert.doesNotMatch(stdout + stderr, /rfi1-\w+-\w{20}|unexpected failure/);
  assert.equal(await machine.state(), before);
}

/** The steps that the dry run of `command` names. It must change nothing, and show no secret. */
async function dryRun(machine: SetupMachine, command: string): Promise<string[]> {
  const before = await machine.state();
  const output = await machine.run(`${command} --dry-run`);
  assert.equal(await machine.state(), before);
  assert.doesNotMatch(output, SECRET);
  return [...output.matchAll(/^would (.*?)(?: \(mode .*)?$/gm)].map(([, step]) => step ?? '');
}

/** Kills `command` after each of `steps`, in turn. The last run ends by itself. */
async function interrupted(
  machine: SetupMachine,
  command: string,
  steps: readonly string[],
  then = command,
): Promise<string> {
  for (const step of steps) {
    const { code, stdout, stderr } = await machine.attempt(
      `umask 077; RINGFS_FAILPOINT='${step}' ${command} && :`,
    );
    assert.equal(code, 137, `after '${step}':\n${stdout}${stderr}`);
  }
  return await machine.run(then);
}

/** `init` has been interrupted in these steps already. */
const afterProgram = (steps: readonly string[]): string[] =>
  steps.filter((step) => !/^(copy|link|write \/etc\/systemd\/system\/[^/]*$)/.test(step));

describe('ringfs init', () => {
  const init = (): string => `archive/ringfs init --advertise ${at1}`;

  it('refuses what it can check, before any change', async () => {
    const nobody =
      'setpriv --reuid=65534 --regid=65534 --clear-groups /opt/test/node /opt/test/clone/dist/cli/main.js';
    await refuses(host1, `${nobody} init`, /needs root.*sudo/s);
    await refuses(host1, `RINGFS_CONFIG_DIR=/srv ${init()}`, /the services read \/etc\/ringfs/);
    await host1.run('mkdir /srv/full; touch /srv/full/photo');
    await refuses(host1, `${init()} --data /srv/full`, /\/srv\/full is not empty: it has photo/);
    await refuses(host1, `${init()} --data /root/data`, /cannot reach \/root\/data/);
    await refuses(host1, `${init()} --mount /srv/full`, /is not empty/);
    await host1.run('mkdir /etc/ringfs; echo mine >/etc/ringfs/server.yaml');
    await refuses(host1, init(), /belongs to a cluster already/);
    await host1.run('mv /etc/ringfs/server.yaml /etc/ringfs/cluster.key');
    await refuses(host1, init(), /has the key of a cluster already/);
    await host1.run('rm -r /etc/ringfs');
    const other = createServer().listen(Number(at1.split(':')[1]), '127.0.0.1');
    await once(other, 'listening');
    await refuses(host1, init(), /another program uses port/).finally(() => other.close());
  });

  it('warns of a disk that is too small', async () => {
    const small = 'mkdir /mnt/small; mount -t tmpfs -o size=30m none /mnt/small';
    const output = await host1.run(`${small}; ${init()} --data /mnt/small/d --dry-run 2>&1`);
    assert.match(output, /only 30.0 MiB are free for \/mnt\/small\/d/);
  });

  it('does the steps of its dry run, also if it is killed after each of them', async () => {
    const steps = await dryRun(host1, init());
    assert.ok(steps.includes('write /etc/ringfs/cluster.key'), steps.join('\n'));
    await host1.run(`echo '[Unit]' >/etc/systemd/system/ringfs-gateway.service`);
    const kills = steps.filter((step) => !step.endsWith('gateway.service')).slice(0, -1);
    for (const step of kills) {
      await interrupted(host1, init(), [step], 'true');
      if (step.startsWith('begin')) assert.match(await host1.run('ringfs stat /'), /1777/);
    }
    assert.ok(
      kills.some((step) => step.startsWith('begin')),
      kills.join('\n'),
    );
    const output = await host1.run(init());
    assert.match(output, new RegExp(`^host1 is a server of the cluster, at ${at1}`, 'm'));
    invitations = output.match(/rfi1-\S+/g) ?? [];
    assert.equal(invitations.length, 3);
    assert.match(await host1.run('ringfs stat /'), /1777/);
    assert.doesNotMatch(output, /ringfs.*rfi1-/);
    assert.equal(await host1.run('cat /etc/systemd/system/ringfs-gateway.service'), '[Unit]\n');
    assert.equal(
      await host1.run("cd /etc/ringfs; stat -c '%n %a %U:%G' * /var/lib/ringfs"),
      'cluster.key 640 root:ringfs\nmachine.json 600 root:root\nserver.yaml 644 root:root\n/var/lib/ringfs 700 ringfs:ringfs\n',
    );
  });

  it('changes nothing when it is repeated, and refuses other settings', async () => {
    await host1.run("rm -r archive; echo '# mine' >>/etc/ringfs/server.yaml; echo here | ringfs put - /file");
    const before = await host1.state();
    assert.doesNotMatch(await host1.run('ringfs init'), SECRET);
    assert.equal(await host1.state(), before);
    await refuses(host1, 'ringfs init --name other', /its name setting is host1/);
  });
});

describe('ringfs join', () => {
  const client = (): string => `archive/ringfs join ${invitations[2]} '${ODD}'`;

  it('refuses what it can check, and leaves the invitation unused', async () => {
    const [server = '', , forClient = ''] = invitations;
    const join = 'archive/ringfs join';
    await refuses(laptop, `${join} </dev/null`, /the invitation is missing/);
    await refuses(laptop, `${join} - /mnt/r </dev/null`, /the invitation is missing/);
    await refuses(laptop, `${join} /mnt/r ${forClient}`, /asks for the invitation/);
    await refuses(laptop, `${join} ${server} /mnt/r`, /is for a server/);
    await refuses(laptop, `${join} ${forClient}`, /needs a directory/);
    await refuses(laptop, `${join} ${forClient.slice(0, -3)} /mnt/r`, /invitation/);
    await refuses(laptop, `${join} ${forClient} /root/archive`, /is not empty/);
    await refuses(laptop, `${join} ${server} --advertise ${at2} --name host1`, /host1/);
    const without = (change: string): string => `unshare --mount sh -ec '${change}; "$@"' sh ${client()}`;
    await refuses(laptop, without('mount -t tmpfs none /dev; touch /dev/null'), /\/dev\/fuse is missing/);
    await refuses(laptop, without('mount --bind /dev/null /usr/bin/mount'), /the program mount is missing/);
  });

  it('takes an invitation with several uses from a terminal, a pipe or a file, and not as an argument', async () => {
    const text = (await host1.run('ringfs invite client --uses 20')).trim();
    const join = 'archive/ringfs join /mnt/r';
    for (const flag of ['', '--dry-run']) {
      await refuses(
        laptop,
        `archive/ringfs join ${text} /mnt/r ${flag}`,
        /invite revoke \w{16}.*works 20 times/s,
      );
    }
    await laptop.run(`echo ${text} >many`);
    for (const command of [`${join} <many`, `cat many | ${join}`]) {
      assert.ok((await dryRun(laptop, command)).includes('write /etc/ringfs/client.key'));
    }
    const typed = await laptop.run(`script -qec '${join} --dry-run' /dev/null <many`);
    assert.match(typed, /Invitation: .*would write \/etc\/ringfs\/client.key/s);
    assert.doesNotMatch(typed, /may have seen/);
    assert.match(await host1.run('ringfs invite list'), /open\W+0 of 20/);
  });

  it('takes a single use out of its arguments, and says how to end it if it stays unused', async () => {
    await laptop.run(
      `echo 'process.on("exit", () => console.log("ps:", require("fs").readFileSync("/proc/self/cmdline", "utf8")))' >ps.cjs`,
    );
    const output = await laptop.run(`NODE_OPTIONS=--require=/root/ps.cjs ${client()} --dry-run 2>&1`);
    assert.match(output, /may have seen .* ringfs invite revoke \w{16}.*ps: ringfs join/s);
    assert.doesNotMatch(output, SECRET);
  });

  it('warns of a clock that differs from that of the cluster', async () => {
    await laptop.run(`echo 'const { now } = Date; Date.now = () => now() + 3600e3' >late.cjs`);
    const output = await laptop.run(`NODE_OPTIONS=--require=/root/late.cjs ${client()} --dry-run 2>&1`);
    assert.match(output, /clocks of this machine and the cluster differ by 3\d{3} s/);
  });

  it('makes a client with a key of its own, also if it is killed after each step', async () => {
    const steps = await dryRun(laptop, client());
    const output = await interrupted(laptop, client(), afterProgram(steps));
    assert.match(output, /^laptop is a client/m);
    assert.match(output, /squashed root.* 65534\.\n.*ringfs client set laptop --root$/m);
    assert.equal(
      await laptop.run(`echo hello >'${ODD}/hello'; cat '${ODD}/hello'; rm '${ODD}/hello'`),
      'hello\n',
    );
    assert.equal(
      await laptop.run(`cat '${ODD}/file'; ls /etc/ringfs`),
      'here\nclient.key\nmachine.json\nmount\n',
    );
    assert.match(await host1.run('ringfs client list'), /laptop/);
    await refuses(laptop, 'ringfs invite server', /client/);
    await refuses(host2, `archive/ringfs join ${invitations[2]} /mnt/r`, /used/);
  });

  it('makes a server, which can stay after a leave that has not finished', async () => {
    const first = await SetupMachine.start('host2');
    try {
      await first.run(`archive/ringfs join ${invitations[1]} --advertise ${at2}`);
      await first.attempt("RINGFS_FAILPOINT='take host2 out of the cluster' ringfs leave");
      assert.doesNotMatch(await host1.run('ringfs cluster list'), /host2/);
      assert.match(await first.run('ringfs join'), /^added host2 to the cluster/m);
    } finally {
      await first.remove();
    }
  });

  it('takes a reinstalled server back, from standard input, also if it is killed after each step', async () => {
    await host2.run(`printf '# for host2\\r\\n  ringfs join %s\\r\\n' ${invitations[0]} >line`);
    const join = `archive/ringfs join - <line --advertise ${at2} --data '/srv/ring fs' --mount /mnt/ringfs`;
    const steps = await dryRun(host2, join);
    assert.match(await interrupted(host2, join, afterProgram(steps)), /^host2 is a server/m);
    assert.equal(await host2.run('cat /mnt/ringfs/file'), 'here\n');
    assert.match(await host1.run('ringfs cluster list'), /host2/);
    assert.doesNotMatch(await host2.run('cat /etc/ringfs/server.yaml'), /rejoin/);
    await until('the client has noted the new server', async () =>
      (await laptop.run(`cat ${CONF}`)).includes(at2),
    );
  });

  it('leaves no secret in a log, in an argument or in the record', async () => {
    for (const machine of machines) {
      const seen =
        await machine.run(`cat /run/systemd/system/*.log /etc/ringfs/machine.json /proc/[0-9]*/cmdline \\
        /var/log/ringfs* 2>&1 || true`);
      assert.doesNotMatch(seen, SECRET);
      const key = (await machine.run('cat /etc/ringfs/*.key'))
        .split('\n')
        .sort((a, b) => b.length - a.length)[0];
      assert.ok(!seen.includes(key ?? '') && !seen.includes('"claim"'));
    }
  });

  it('gives a mount that takes no local files, and does not wait for the servers at boot', async () => {
    const unit = 'ringfs-mount@main.service';
    await laptop.run(`systemctl stop ${unit}`);
    assert.match(await laptop.run(`! touch '${ODD}/local' 2>&1`), /not permitted/);
    await host1.run('systemctl stop ringfs-server.service');
    await laptop.run(`sed -i '/^OPTIONS/s/$/,timeout=1/' ${CONF}; systemctl start ${unit}`);
    assert.match(await laptop.run(`systemctl show StatusText ${unit}`), /^not mounted yet/);
    assert.match(await laptop.run(`! touch '${ODD}/local' 2>&1`), /not connected/);
    await host1.run('systemctl start ringfs-server.service');
    await until('the mount is back', async () => (await laptop.attempt(`cat '${ODD}/file'`)).code === 0);
  });
});

describe('ringfs install', () => {
  it('moves the command, the helpers and a running mount to another archive', async () => {
    const old = (await laptop.run('dirname $(readlink /usr/local/bin/ringfs)')).trim();
    await laptop.run(
      'echo // newer >>archive/dist/cli/main.js; echo "# newer" >>archive/packaging/systemd/ringfs-mount@.service',
    );
    await refuses(laptop, 'archive/ringfs join', /uses another RingFS/);
    const output = await laptop.run(`exec 3>'${ODD}/open'; archive/ringfs install; echo kept >&3`);
    assert.ok(output.includes(`upgraded the mount on ${ODD}`) && output.includes(`delete: ${old}`), output);
    await laptop.run(`rm -r ${old} archive; grep newer /etc/systemd/system/ringfs-mount@.service
      mkdir /mnt/table; mount -t ringfs -o soft,key=/etc/ringfs/client.key ${at1}:/ /mnt/table; grep kept /mnt/table/open`);
    await refuses(laptop, 'ringfs leave', /first run: ringfs umount \/mnt\/table/);
    await laptop.run('umount /mnt/table');
  });
});

describe('ringfs leave', () => {
  it('hands the cluster over from its first server, also if it is killed after each step', async () => {
    const steps = await dryRun(host1, 'ringfs leave');
    // The folder is named after the time of the first run.
    const output = await interrupted(
      host1,
      'ringfs leave',
      steps.filter((step) => !/^move |^remove .*json/.test(step)),
    );
    assert.match(output, /^host1 has left the cluster/m);
    assert.match(
      await host1.run('cd /etc/ringfs; echo * */*; ls -A /var/lib/ringfs'),
      /^(left-\S+) \1\/server.yaml\n\1\n$/,
    );
    const unit = 'ringfs-mount@main.service';
    await laptop.run(`systemctl stop ${unit}; systemctl start ${unit}`);
    await until('the client mounts', async () => (await laptop.attempt(`cat '${ODD}/file'`)).code === 0);
  });

  it('keeps the key of a server that a person has set up', async () => {
    const key = await host2.run('cat /etc/ringfs/cluster.key');
    await host1.run(`cd /etc/ringfs; mv left-*/server.yaml .; rmdir left-*
      echo '${key}' >cluster.key; chmod 600 cluster.key; echo 'join: ${at2}' >>server.yaml`);
    assert.match(await host1.run('ringfs leave'), /the secret key are kept/);
    await host1.run('test -s /etc/ringfs/left-*/cluster.key');
  });

  it('does not revoke the key of the original on a clone', async () => {
    const renamed = `unshare --uts sh -ec 'echo copy >/proc/sys/kernel/hostname; ringfs leave'`;
    await refuses(laptop, renamed, /joined on the host laptop, and this is copy/);
  });

  it('shows its steps at a terminal, and changes nothing without a yes', async () => {
    const before = await laptop.state();
    const { code, stdout } = await laptop.attempt("echo no | script -qec 'ringfs leave' /dev/null");
    assert.match(stdout, /will revoke the key of laptop.*type yes: .*nothing has changed/s);
    assert.deepEqual([code, await laptop.state()], [1, before]);
  });

  it('refuses while the mount is in use, and then revokes the key of a client', async () => {
    await refuses(laptop, `cd '${ODD}'; ringfs leave`, /in use|busy/);
    await laptop.attempt("RINGFS_FAILPOINT='revoke the key of laptop' ringfs leave");
    await refuses(laptop, 'ringfs join', /revoked.*run ringfs leave/s);
    await laptop.run(
      `cp /etc/ringfs/client.key .; ringfs leave; rmdir '${ODD}'; test ! -e /etc/ringfs/client.key`,
    );
    await refuses(laptop, `ringfs ls / --servers ${at2} --key client.key`, /revoked/);
    await refuses(laptop, 'ringfs leave', /neither a server nor a client/);
  });

  it('keeps the key and the data of the last server, which needs --force', async () => {
    await refuses(host2, 'ringfs leave', /--force/);
    invitations = [(await host2.run('ringfs invite server')).trim()];
    assert.match(
      await host2.run("echo yes | script -qec 'ringfs leave --force' /dev/null"),
      /type yes: .*was not told/s,
    );
    await host2.run(
      'test -s /etc/ringfs/left-*/cluster.key; test -s /srv/ring*/left-*/ringfs.json; rmdir /mnt/ringfs',
    );
  });
});

describe('a machine without systemd', () => {
  it('is told what to run, and then finishes; an invitation of another cluster is refused', async () => {
    await host2.run('rm -r /run/systemd');
    const told = await host2.run(`ringfs init --advertise ${at2} --mount /mnt/ringfs`);
    await host2.run(`${/^ {2}(setpriv .*)$/m.exec(told)?.[1]} >server.log 2>&1 &`);
    await until('the server is ready', async () => /^ready/m.test(await host2.run('cat server.log')));
    const finished = await host2.run('ringfs init');
    assert.match(finished, /^ +rfi1-server-/m);
    await host2.run(
      `${/^ {2}(\S+ mount .*)$/m.exec(finished)?.[1]}; echo >/mnt/ringfs/new; ringfs stat /new`,
    );
    await refuses(host2, `ringfs join ${invitations[0]}`, /of another cluster/);
  });
});
