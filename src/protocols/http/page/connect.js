// @ts-check
/** How a device connects to this gateway. docs/operate/webdav.md has the same steps. */
import { decodeText, make, warning } from './dom.js';
import { copyable } from './forms.js';

/** @typedef {{ port: number, isEncrypted: boolean, isLocal: boolean }} S3 */
/** @typedef {import('./dom.js').Children} Children */

const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1\])$/;

const RCLONE_BY_S3 =
  'They use S3, so a file stays if rclone fails to replace it. Over WebDAV, rclone would delete it. S3 reaches only files that are in a folder.';
const RCLONE_BY_WEBDAV =
  'It does that after each failed upload, for example when your quota is full. Deleted, in its folder, brings the file back, usually for one day. With S3, which an administrator can turn on, the file stays.';

const endpointOf = (/** @type {S3} */ { port, isEncrypted }) =>
  `${isEncrypted ? 'https' : 'http'}://${location.hostname}:${port}`;
const line = (/** @type {Children} */ ...parts) => make('p', {}, ...parts);
const steps = (/** @type {string[]} */ ...texts) =>
  make('ol', {}, ...texts.map((text) => make('li', {}, text)));
const way = (/** @type {string} */ title, /** @type {Children} */ ...parts) =>
  make('details', { class: 'way' }, make('summary', {}, title), ...parts);

/**
 * The address comes from the browser, so it is right behind a proxy too.
 * @param {{ name: string, home: string, s3: S3 | null }} visitor `name` is empty without logins
 * @returns {Children}
 */
export function connectionSteps({ name, home, s3 }) {
  const address = `${location.origin}/dav/`;
  const isSecure = location.protocol === 'https:';
  const isLocal = LOOPBACK.test(location.hostname);
  const hasS3 = s3 !== null && (isLocal || !s3.isLocal);
  const logIn =
    name === ''
      ? 'Leave the name and the password empty.'
      : `Give ${name} as the name, and a token as the password.`;
  const withScheme = (/** @type {string} */ scheme) =>
    `${scheme}${isSecure ? 's' : ''}://${location.host}/dav/`;
  const local =
    'Only this computer reaches this address. On another device, open this page by the name of the server.';
  const clear =
    'This address has no encryption, so others in the network can read your token. Ask an administrator for HTTPS.';
  return [
    ...(isLocal ? [line(warning(local))] : isSecure ? [] : [line(warning(clear))]),
    make(
      'div',
      { class: 'pair' },
      copyable('Address', address),
      ...(name === '' ? [] : [copyable('Name', name)]),
    ),
    ...(home === '' ? [] : [line(`Your own files are then in the folder ${decodeText(home).slice(1)}.`)]),
    ...(isSecure
      ? [
          line(
            'The device must trust the certificate of this gateway. If your browser has warned of it, ask an administrator.',
          ),
        ]
      : []),
    way(
      'Mac',
      steps(
        'In the Finder, choose Go, and then Connect to Server.',
        `Enter ${address} and choose Connect.`,
        logIn,
      ),
    ),
    way(
      'Windows',
      ...(isSecure || name === ''
        ? []
        : [line(warning('Windows sends a password only over HTTPS, so it refuses this address.'))]),
      steps(
        'In the Explorer, right-click This PC, and choose Map network drive.',
        `Enter ${address} as the folder, tick “Connect using different credentials”, and choose Finish.`,
        logIn,
      ),
      ...(name === ''
        ? []
        : [
            copyable(
              'Or in the Command Prompt, which asks for the token',
              `net use R: ${address} /user:${name} * /persistent:yes`,
            ),
          ]),
      line('By default, Windows opens no file of over 50 MB on such a drive. Use this page for larger ones.'),
    ),
    way(
      'Linux',
      steps('In the file manager, press Ctrl+L.', 'Enter the address for your desktop.', logIn),
      copyable('GNOME, Cinnamon, MATE or Xfce', withScheme('dav')),
      copyable('KDE', withScheme('webdav')),
    ),
    way(
      'Phone or tablet',
      line(
        'This page works on a phone with nothing installed. The file managers of iOS and Android have no WebDAV, but many apps for files, notes and photos do.',
      ),
      steps(
        'In such an app, add a server or an account of the kind WebDAV.',
        `Enter ${address} as its address.`,
        logIn,
      ),
    ),
    way('rclone', ...rcloneSteps(address, name, hasS3 && (s3.isEncrypted || !isSecure) ? s3 : null)),
    ...(hasS3 ? [way('S3', ...s3Steps(s3, name))] : []),
  ];
}

/**
 * The token is no argument of a program, because `ps` shows those to every user.
 * @param {string} address
 * @param {string} name
 * @param {S3 | null} s3 is preferred, because over WebDAV rclone deletes the target of a failed
 * upload
 */
function rcloneSteps(address, name, s3) {
  const isS3 = s3 !== null && name !== '';
  const remote = isS3
    ? `s3 provider=Other 'endpoint=${endpointOf(s3)}' access_key_id=${name}`
    : `webdav 'url=${address}' vendor=owncloud${name === '' ? '' : ` user=${name}`}`;
  const secret = isS3 ? 'SECRET_ACCESS_KEY=$TOKEN' : 'PASS=$(echo "$TOKEN" | rclone obscure -)';
  const token = `read -rs TOKEN && export RCLONE_CONFIG_RINGFS_${secret}`;
  return [
    line('rclone copies whole folders. These commands are for a terminal on Linux or a Mac.'),
    isS3
      ? line(RCLONE_BY_S3)
      : line(warning('rclone can delete a file that it fails to replace.'), ` ${RCLONE_BY_WEBDAV}`),
    copyable('Add this gateway', `rclone config create ringfs ${remote}`),
    ...(name === ''
      ? []
      : [copyable('Run this in each new terminal, then paste a token and press Enter', token)]),
    copyable('List the folders', 'rclone lsd ringfs:'),
  ];
}

/**
 * @param {S3} s3
 * @param {string} name
 */
const s3Steps = (s3, name) => [
  line(
    'The secret key is a token. Choose path-style addressing, and any region. If you reach this page through a proxy, an administrator knows the endpoint.',
  ),
  copyable('Endpoint', endpointOf(s3)),
  copyable('Access key', name),
];
