/** The Debian package and its units under a real systemd. Run it with `npm run test:systemd`. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { SystemdMachine } from './machine.ts';

const setting = (name: string): string => process.env[name] ?? assert.fail('run: npm run test:systemd');
const machine = new SystemdMachine(setting('RINGFS_DEBIAN'));
const run = (script: string): Promise<string> => machine.run(script);

const MAIN = '/mnt/ringfs';
const KEY = '/etc/ringfs/cluster.key';
const mountProcess = (directory: string): string => `$(pgrep -nf ' ${directory} --fore[g]round')`;
/** The keeper and the worker, for kill(1). */
const mountGroup = (directory: string): string => `-$(cut -d' ' -f5 /proc/${mountProcess(directory)}/stat)`;

/** The script must replace the worker, while a file stays open. */
async function keepsFileOpen(directory: string, script: string): Promise<void> {
  await run(`worker=${mountProcess(directory)}; exec 3>${directory}/open; echo before >&3
    ${script}
    echo after >&3; sync ${directory}/open; test $worker != ${mountProcess(directory)}`);
  assert.equal(await run(`ringfs cat /open --servers host1:7400 --key ${KEY}`), 'before\nafter');
}

/** The commands of the manual, with its changes for a cluster of one machine. */
function installation(): string {
  const page = readFileSync(path.resolve(import.meta.dirname, '../../../docs/reference/by-hand.md'), 'utf8');
  const section = page.slice(page.indexOf('## Services of the Debian'), page.indexOf('## Mount helpers'));
  const steps = section.split('\n').filter((line) => /^ {4}[a-z]/.test(line));
  return `apt() { dpkg --force-unsafe-io -i ringfs.deb; }
    editor() {
      sed -i -E 's/,(s[23]=)?host[23]:7400//g' "$1"
      case $1 in *server.yaml) echo 'replicas: 1' >>"$1" ;; esac
    }
    ${steps.join('\n')}`;
}

function addService(name: string, directory: string, options = 'rw'): Promise<string> {
  return run(`mkdir -p ${directory}; cd /etc/ringfs/mount
    sed 's|${MAIN}|${directory}|; /^OPTIONS/s/$/,${options}/' main.conf >${name}.conf
    systemctl start ringfs-mount@${name}`);
}

function addFstabLine(directory: string): Promise<string> {
  return run(`mkdir -p ${directory}
    echo 'host1:7400:/ ${directory} ringfs defaults,_netdev,nofail,nosharecache,key=${KEY} 0 0' >>/etc/fstab
    systemctl daemon-reload; systemctl start ${directory}`);
}

let writers = 0;

/**
 * Runs `work` beside a service that makes synced files by path, and is not ordered after any mount.
 * The directory must work afterwards, and the cluster must have every file that gave no error.
 */
async function underWriter(directory: string, work: () => Promise<unknown>): Promise<void> {
  const name = `writer${++writers}`;
  const folder = `${directory}/${name}`;
  await run(`cat >${name}.sh <<'END'
while :; do
  file=$(date +%s%N)
  mkdir -p ${folder} && echo >${folder}/$file && sync ${folder}/$file && echo $file >>/root/${name}
  sleep 0.01
done 2>/dev/null
END
    printf '[Unit]\\nDefaultDependencies=no\\n[Service]\\nExecStart=sh /root/${name}.sh\\n[Install]\\nWantedBy=sysinit.target' >${name}.service
    systemctl enable --now ./${name}.service`);
  try {
    await machine.until(`test -s ${name}`);
    await work();
    // One file may have been synced before, and listed only now.
    await machine.until(`test $(wc -l <${name}) -gt $((${await run(`wc -l <${name}`)} + 1))`);
  } finally {
    await run(`systemctl stop ${name}; systemctl disable ${name}`);
  }
  const stored = new Set((await run(`ringfs ls /${name} --servers host1:7400 --key ${KEY}`)).split('\n'));
  assert.deepEqual(
    (await run(`cat ${name}`)).split('\n').filter((file) => !stored.has(file)),
    [],
  );
  await machine.until(
    `test $(grep -c ' ${directory} fuse' /proc/mounts) = 1; ! grep ringfs-stage /proc/mounts`,
  );
}

before(async () => {
  await machine.boot();
  machine.copyIn(setting('RINGFS_DEB'), '/root/ringfs.deb');
  await run(installation());
  // ramfs has no immutable flag.
  await run('mkdir /plain; mount -t ramfs none /plain');
});
after(() => machine.remove());

describe('the package', () => {
  it('gives a server, a mount and a gateway by the steps of the manual', async () => {
    await run(
      `echo stored >${MAIN}/file; systemd-analyze verify --man=no ringfs-mount@main.service ringfs-server.service ringfs-gateway.service`,
    );
    const options = '{ headers: { authorization: "Bearer " + process.env.TOKEN } }';
    const page = await run(`ringfs gateway show --certificate >ringfs.crt
      export NODE_EXTRA_CA_CERTS=ringfs.crt TOKEN=$(ringfs client add admin --root --token)
      node -e 'fetch("https://host1:8443/v1/files/file", ${options}).then((r) => r.text()).then(console.log)'`);
    assert.equal(page, 'stored');
  });

  it('has a service for a gateway of its own', async () => {
    await run(`sed -E 's/,host[23]:7400//g' /usr/share/doc/ringfs/examples/gateway.yaml.example >/etc/ringfs/gateway.yaml
      systemctl enable --now ringfs-gateway`);
    const get = 'fetch("http://127.0.0.1:8080/v1/files/file").then((r) => r.text()).then(console.log)';
    await machine.until(`node -e '${get}' | grep stored`);
  });

  it('is installed again, and its server restarts, under a writer', () =>
    underWriter(MAIN, () =>
      keepsFileOpen(MAIN, 'dpkg --force-unsafe-io -i ringfs.deb; systemctl restart ringfs-server'),
    ));
});

describe('ringfs-mount@', () => {
  it('keeps open files through a reload, and through the death of its worker or keeper', async () => {
    const [conf, reload] = ['/etc/ringfs/mount/main.conf', 'systemctl reload ringfs-mount@main'];
    await keepsFileOpen(MAIN, 'kill -KILL $worker');
    await assert.rejects(run(`sed -i '/^OPTIONS/s/$/,locks=local/' ${conf}; ${reload}`));
    await keepsFileOpen(MAIN, `sed -i s/locks=local/cache=100M/ ${conf}; ${reload}`);
    await keepsFileOpen(MAIN, `kill -KILL $(ps -o ppid= $worker); ${reload}`);
    assert.equal(await run('systemctl show -P NRestarts ringfs-mount@main'), '0');
    assert.equal(await run('systemctl show -P OOMPolicy ringfs-mount@main'), 'continue');
  });

  for (const signal of ['KILL', 'TERM']) {
    it(`comes back after SIG${signal} of the mount process`, () =>
      underWriter(MAIN, async () => {
        const pid = await run(`pid=${mountProcess(MAIN)}; kill -${signal} ${mountGroup(MAIN)}; echo $pid`);
        await machine.until(`test ! -e /proc/${pid}`);
      }));

    it(`keeps its mount after SIG${signal} of its main process`, async () => {
      await machine.until('systemctl is-active ringfs-mount@main');
      const restarts = '$(systemctl show -P NRestarts ringfs-mount@main)';
      const [pid, count] = (await run(`echo ${mountProcess(MAIN)} ${restarts}`)).split(' ');
      await run(`systemctl kill -s ${signal} --kill-whom=main ringfs-mount@main`);
      await machine.until(`test ${restarts} != ${count}; systemctl is-active ringfs-mount@main`);
      assert.equal(await run(`echo ${mountProcess(MAIN)}`), pid);
    });
  }

  it('restarts while a program stands in the mount, also for a service with a sandbox', async () => {
    await addService('plain', '/plain/m', 'nosharecache');
    await run(
      'systemd-run -u idle -p Type=exec -p PrivateTmp=yes --working-directory=/plain/m sleep infinity',
    );
    await underWriter('/plain/m', () => run('systemctl restart ringfs-mount@plain'));
    await run('ls /proc/$(systemctl show -P MainPID idle)/root/plain/m/; systemctl stop idle');
    assert.doesNotMatch(await run('journalctl -u ringfs-mount@plain'), /Failed/);
    await run('systemctl stop ringfs-mount@plain; rmdir /plain/m');
  });

  it('brings back a second directory of the same process, which outlasts a restart of the first', async () => {
    await addService('second', '/mnt/second');
    await underWriter('/mnt/second', () =>
      run('exec 3>/mnt/second/open; systemctl restart ringfs-mount@main; echo >&3'),
    );
    await underWriter('/mnt/second', () => run(`kill -KILL ${mountGroup(MAIN)}`));
    await machine.until(`test ${MAIN} -ef /mnt/second; systemctl is-active ringfs-mount@second`);
  });

  it('is inactive after an unmount by hand, and the directory can be removed', async () => {
    await run('umount /mnt/second; rmdir /mnt/second');
    await machine.until('test $(systemctl show -P ActiveState ringfs-mount@second) = inactive');
  });

  it('is not active, and takes no files, while it cannot mount', async () => {
    await assert.rejects(addService('keyless', '/plain/k', 'key=missing'));
    assert.match(await run('! touch /plain/k/file 2>&1'), /not connected/);
    await run('! systemctl is-active ringfs-mount@keyless');
    await run('systemctl stop ringfs-mount@keyless; umount /plain/k; rmdir /plain/k');
  });
});

describe('a line of fstab', () => {
  const directory = '/mnt/table';
  const kill = `kill -KILL ${mountGroup(directory)}; while stat -f ${directory}; do :; done`;
  const restart = (): Promise<string> => run(`systemctl restart ${directory}`);
  before(() => addFstabLine(directory));

  it('restarts while a program stands in the mount', () =>
    underWriter(directory, () => run(`cd ${directory}; systemctl restart ${directory}`)));

  it('keeps open files through a replacement, and through the death of its worker', async () => {
    await keepsFileOpen(directory, `ringfs mount --replace ${directory}`);
    await keepsFileOpen(directory, 'kill -KILL $worker');
  });

  it('comes back after a kill by mount(8)', () =>
    underWriter(directory, () => run(`${kill}; mount ${directory}`)));

  it('comes back after a kill by a restart', () => underWriter(directory, () => run(kill).then(restart)));

  it('refuses a restart that nothing can guard, and stops', async () => {
    await addFstabLine('/plain/t');
    await run('systemctl restart /plain/t || true');
    await machine.until('journalctl -u plain-t.mount | grep "cannot be made immutable"');
    await run(
      "ls /plain/t/; systemctl stop /plain/t; rmdir /plain/t; sed -i '$d' /etc/fstab; systemctl daemon-reload",
    );
  });

  it('takes the last files of a shutdown, and no local ones during a reboot', async () => {
    await run(`head -c 2M /dev/urandom >state
      systemd-run -u app -p RequiresMountsFor=${directory} -p ExecStop='sleep 3' -p ExecStop='cp /root/state ${directory}' sleep infinity`);
    const reboot = (): Promise<void> => run(`cp state ${MAIN}/last`).then(() => machine.reboot());
    await underWriter(MAIN, () => underWriter(directory, reboot));
    await run(`cmp state ${directory}/state; cmp state ${MAIN}/last`);
    assert.doesNotMatch(await run('journalctl -u mnt-table.mount'), /Failed unmounting/);
  });

  it('leaves a usual directory when it is stopped', async () => {
    await run(`systemctl stop ${directory}; rmdir ${directory}`);
  });
});

describe("the server's disk", () => {
  const DATA = '/var/lib/ringfs';

  it('may need the network, and the server still comes before the mounts of fstab', async () => {
    await run(`systemctl stop ringfs-server; mv ${DATA} /srv/disk; mkdir ${DATA} '/mnt/a b-c'
      sed -i /mnt.table/d /etc/fstab; echo '/srv/disk ${DATA} none bind,_netdev 0 0' >>/etc/fstab
      printf '%s\\n' 'host1:7400 /mnt/a\\040b-c ringfs _netdev,noauto 0 0' 'host1:7400 /mnt/early ringfs noauto 0 0' >>/etc/fstab`);
    await machine.reboot();
    await machine.until(`systemctl is-active ringfs-server; cat ${MAIN}/file`);
    await run("! journalctl -o cat | grep 'ordering cycle'");
    await run("systemctl show -P After '/mnt/a b-c' | grep ringfs-server");
    await run('! systemctl show -P After /mnt/early | grep ringfs-server');
  });

  it('leaves the sandbox at its unmount, and returns at its mount', async () => {
    const isInSandbox = 'grep /srv/disk /proc/$(systemctl show -P MainPID ringfs-server)/mountinfo';
    await run(`${isInSandbox}; umount -l ${DATA}`);
    await run(`! ${isInSandbox}`);
    await run(`mount ${DATA}`);
    await machine.until(`echo again >${MAIN}/file; sync ${MAIN}/file`);
  });

  it("gets the server's user as its owner at a start", async () => {
    await run(`systemctl stop ringfs-server; chown -R root: ${DATA}; systemctl start ringfs-server`);
    assert.equal(await run(`find ${DATA} ! -user ringfs`), '');
  });
});

describe('the plugin for Docker', () => {
  it("makes a volume in its mount, with the package's own Node.js", async () => {
    const call =
      '{ socketPath: "/run/docker/plugins/ringfs.sock", method: "POST", path: "/VolumeDriver.Create" }';
    await run(`systemctl enable --now ringfs-docker@main
      test /proc/$(systemctl show -P MainPID ringfs-docker@main)/exe -ef /usr/lib/ringfs/node/bin/node
      node -e 'http.request(${call}).end(JSON.stringify({ Name: "v" }))'; test -d ${MAIN}/volumes/v/data`);
  });
});

describe('the library of the package', () => {
  it("loads in the system's Node.js", () =>
    run(`node -e 'import("/usr/lib/ringfs/dist/src/library/index.js")'`).then(() => {}));
});

describe('the removal of the package', () => {
  it('ends all processes and mounts, and keeps the data', async () => {
    await run(`dpkg -r ringfs; rmdir ${MAIN}; test -f /var/lib/ringfs/ringfs.json; ! pgrep -x node`);
  });
});
