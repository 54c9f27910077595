import { type Command, Option } from 'commander';
import { DAY } from '../../base/duration.ts';
import { duration, integer, parseOwner, parseServerId, parseTreeFolder, space } from '../../text/values.ts';
import { askingLeader, type Flags, lazily, sharedOptions } from './common.ts';
import { dryRun } from './guards.ts';
import { pathOption, takingTreePaths } from './mount-path.ts';

const CLIENT_HELP = `
A client is the name of a person or a machine, with its rights. It is no administrator. A new name is a
person if this machine has an ordinary account of that name, and otherwise a machine whose root is squashed.
  ringfs client add alice --read-only > alice.key
  ringfs mount HOST:PORT /mnt/ringfs -o key=alice.key

One name can have several keys for mounts and tokens for gateways, and each can be revoked alone:
  ringfs client token alice --label phone
  ringfs client revoke alice --only phone

Adding a name again ends all of them, and "set" ends none. Both keep each right that no flag names:
  ringfs client set alice --read-write --path /
  ringfs client set backup --root`;

const HOME_HELP = `
It makes the directory with the mode 700, sets its quota, and prints a token for the web page, which has
her permissions in the whole tree. After an interruption, the same command goes on. It refuses a directory of
another user.
  ringfs client home alice --owner 1001:1001 --quota 50G > alice.token`;

const REVOKE_HELP = `
With --person, the name may also be her account or her uid. No file is changed.
  ringfs client revoke alice --person --dry-run`;

const LINK_HELP = `
People make links on the web page. A link lets everybody who has it read one file or folder, until it expires.`;
const USES_MAX = 1_000;

const INVITE_HELP = `
An invitation is one secret word that lets a machine join. It is printed only once.
  ringfs invite server | ssh host2 ringfs join
  ringfs invite client laptop --path /home/alice --squash 1001:1001

A server gets the cluster key. A client gets a key of its own: see ringfs client --help.
If the client exists, the machine gets a further key with its rights, and nothing ends.`;
const KEY_HELP = `
All servers of a cluster have the same key file. It also makes its reader an administrator.
  ringfs key new --out cluster.key
  ringfs server --key cluster.key ...
  ringfs status HOST:PORT --key cluster.key

The file of an encrypted cluster also has the content key. Give servers a copy without it:
  ringfs key for-servers cluster.key > server.key`;

const ROTATE_HELP = `
It hands a new key to all servers, and mounts renew their own keys. It ends the old key if nothing
needs that any more. Otherwise it lists the holders, and both keys work until the second command:
  ringfs key rotate
  ringfs key rotate --finish

If servers cannot write their key files, as in Kubernetes, print the new file and put it in place
of the old one. Delete its second line when ringfs key status lists nothing that you need:
  ringfs key rotate cluster.key > new.key`;

const label = () =>
  new Option('--label <label>', 'tells it from the others of this name, such as laptop').argParser(
    parseServerId,
  );

/** The flags that choose the rights of a name. */
export const withRights = sharedOptions((command) =>
  takingTreePaths(command, pathOption)
    .option('--user <account>', 'a person with the uid of this account, whose groups follow the account')
    .option(
      '--squash <uid:gid>',
      'a person with these ids, who also owns every file that she makes',
      parseOwner,
    )
    .addOption(
      new Option('--groups <list>', 'fixed further groups of a person, such as 2000,staff').conflicts([
        'user',
        'root',
      ]),
    )
    .addOption(
      new Option('--machine', 'a machine: its users keep their ids, and its root is squashed').conflicts([
        ...['user', 'squash', 'groups', 'root'],
      ]),
    )
    .option('--root', 'let it use the files of all users as root, like no_root_squash of NFS')
    .option('--read-only', 'let it change nothing')
    .option('--path <dir>', 'let it use only this directory, which is its root directory', parseTreeFolder),
);

export function addClient(root: Command) {
  const client = root
    .command('client')
    .description('people and machines with keys of their own: add, home, set, key, token, list, revoke')
    .addHelpText('after', CLIENT_HELP);
  const add = (name: string) => askingLeader(client.command(name), 'give up after this time');
  const changing = (name: string) =>
    withRights(add(name))
      .argument('<name>', 'client', parseServerId)
      .addOption(
        new Option('--read-write', 'let a client that could only read change files').conflicts('readOnly'),
      )
      .option('--no-squash', 'end --squash: a person becomes a machine, whose root is squashed');
  const adding = changing('add')
    .description('print a key for a new client, or for an old one, whose earlier keys and tokens then end')
    .option('--token', 'print a token for gateways instead of a key for mounts')
    .addOption(label());
  adding.action(lazily(() => import('../commands/client.ts'), 'runClientAdd'));
  const set = changing('set').description('change the rights of a client; its keys and tokens stay');
  set.action(lazily(() => import('../commands/client.ts'), 'runClientSet'));
  takingTreePaths(add('home'), pathOption)
    .description('give a person a home directory, a quota and a token')
    .argument('<name>', 'client', parseServerId)
    .option(
      '--owner <uid:gid>',
      'owner of the home and its files (default: as before, or the user of this name on this machine)',
    )
    .option('--quota <size>', 'limit of the home, such as 50G', space('--quota'))
    .option('--path <dir>', 'the home (default: as before, or /home/NAME)', parseTreeFolder)
    .addHelpText('after', HOME_HELP)
    .action(lazily(() => import('../commands/client.ts'), 'runClientHome'));
  const key = add('key')
    .description('print a further key of a client, for a mount; nothing ends')
    .argument('<name>', 'client', parseServerId)
    .addOption(label());
  key.action(lazily(() => import('../commands/client.ts'), 'runClientKey'));
  add('token')
    .description('print a further token of a client, for the web page and other gateways; nothing ends')
    .argument('<name>', 'client', parseServerId)
    .addOption(label())
    .action(lazily(() => import('../commands/client.ts'), 'runClientToken'));
  add('list')
    .description('show the clients, their rights, and where they are connected from')
    .argument('[name]', 'show the keys and tokens of this client', parseServerId)
    .action(lazily(() => import('../commands/client.ts'), 'runClientList'));
  const resume = add('resume')
    .description('accept the keys of clients again that a restore or a forced recovery has suspended')
    .argument('[names...]', 'clients', (name: string, names: readonly string[] = []) => [
      ...names,
      parseServerId(name),
    ])
    .option('--all', 'all suspended clients; first revoke those that must stay out');
  resume.action(lazily(() => import('../commands/client.ts'), 'runClientResume'));
  const revoke = add('revoke')
    .description('disconnect a client, and refuse all its keys, tokens and links')
    .argument('<name>', 'client', parseServerId)
    .option('--only <label>', 'end only this key or token, with its links', parseServerId)
    .addOption(
      new Option(
        '--person',
        'end all names and invitations with her uid, and show where her files are',
      ).conflicts('only'),
    )
    .option('-y, --yes', 'with --person, do not ask at a terminal')
    .addHelpText('after', REVOKE_HELP)
    .addOption(dryRun());
  revoke.action(lazily(() => import('../commands/client.ts'), 'runClientRevoke'));
  return { adding, set, key, resume, revoke };
}

export type AddFlags = Flags<typeof addClient, 'adding'>;
export type SetFlags = Flags<typeof addClient, 'set'>;
export type KeyFlags = Flags<typeof addClient, 'key'>;
export type ResumeFlags = Flags<typeof addClient, 'resume'>;
export type RevokeFlags = Flags<typeof addClient, 'revoke'>;

export function addLink(root: Command): void {
  const link = root
    .command('link')
    .description('links to files and folders that people have shared: list, revoke')
    .addHelpText('after', LINK_HELP);
  const add = (name: string) => askingLeader(link.command(name), 'give up after this time');
  add('list')
    .description('show the open links')
    .argument('[name]', 'only those of this client', parseServerId)
    .action(lazily(() => import('../commands/link.ts'), 'runLinkList'));
  add('revoke')
    .description('end a link')
    .argument('<id>', 'as in ringfs link list, or the address of the link')
    .addOption(dryRun())
    .action(lazily(() => import('../commands/link.ts'), 'runLinkRevoke'));
}

export function addInvite(root: Command) {
  const invite = root
    .command('invite')
    .description('invitations for ringfs join: server, client, list, revoke')
    .addHelpText('after', INVITE_HELP);
  const add = (name: string) => askingLeader(invite.command(name), 'give up after this time');
  const creating = (name: string) =>
    add(name)
      .option('--uses <n>', 'machines that may join with it', integer(1, USES_MAX), 1)
      .addOption(
        new Option('--expires <time>', 'it ends after this time, such as 30m or 7d')
          .argParser(duration(1, 365 * DAY))
          .default(DAY, '24h'),
      );
  const server = creating('server').description('print an invitation for a further server');
  server.action(lazily(() => import('../commands/invite.ts'), 'runInviteServer'));
  const client = withRights(creating('client'))
    .description('print an invitation for a machine that only mounts')
    .argument('[name]', 'of the client (default: the machine names itself)', parseServerId);
  client.action(lazily(() => import('../commands/invite.ts'), 'runInviteClient'));
  add('list')
    .description('show the invitations, and the machines that have used them')
    .action(lazily(() => import('../commands/invite.ts'), 'runInviteList'));
  add('revoke')
    .description('end an invitation; machines that have joined with it stay')
    .argument('<id>', 'as in ringfs invite list, or the invitation itself')
    .addOption(dryRun())
    .action(lazily(() => import('../commands/invite.ts'), 'runInviteRevoke'));
  return { server, client };
}

export type InviteFlags = Flags<typeof addInvite, 'server'>;
export type InviteClientFlags = Flags<typeof addInvite, 'client'>;

export function addKey(root: Command) {
  const key = root
    .command('key')
    .description('the key of a cluster, without which nobody takes part in it')
    .addHelpText('after', KEY_HELP);
  const create = key
    .command('new')
    .description('print a new key')
    .option('--encrypt', 'with a content key: clients encrypt the files of a new cluster')
    .option('--out <file>', 'write it to a new file; an existing one is never replaced');
  create.action(lazily(() => import('../commands/key.ts'), 'runKeyNew'));
  const rotate = askingLeader(key.command('rotate'))
    .description('replace the key of a running cluster, or go on with that')
    .argument('[file]', 'change nothing, and print this key file with a new key before its own')
    .option('--finish', 'end the old key now, with all keys, tokens and links that depend on it')
    .addOption(dryRun())
    .addHelpText('after', ROTATE_HELP);
  rotate.action(lazily(() => import('../commands/key.ts'), 'runKeyRotate'));
  askingLeader(key.command('status'))
    .description('show the keys of the servers, and who lacks the newest one')
    .action(lazily(() => import('../commands/key-rotation.ts'), 'runKeyStatus'));
  askingLeader(key.command('renew'))
    .description('bring the key file of a client up to a new cluster key, as a mount does by itself')
    .action(lazily(() => import('../commands/key-rotation.ts'), 'runKeyRenew'));
  key
    .command('for-servers')
    .description('print a key file without its content key, which servers need only for the first start')
    .argument('<file>', 'key file')
    .action(lazily(() => import('../commands/key.ts'), 'runKeyForServers'));
  return { create, rotate };
}

export type RotateKeyFlags = Flags<typeof addKey, 'rotate'>;
export type NewKeyFlags = Flags<typeof addKey, 'create'>;
