import type { News, Problem } from '../../core/alerts/news.ts';
import type { ToldProblem } from '../../gen/ringfs/v1/alerts.ts';
import { printable } from '../../text/terminal-text.ts';

/** Longer subjects are cut by mail programs and phones. */
const SUBJECT_LENGTH_MAX = 120;

/** Also the body of a webhook, whose `text` is made by `forChat`. */
export interface Message {
  readonly state: 'problem' | 'ok' | 'test';
  readonly subject: string;
  readonly text: string;
  readonly cluster: string;
  readonly server: string;
  readonly problems: readonly (Problem & { readonly isNew: boolean })[];
  readonly ended: readonly ToldProblem[];
}

export type Sender = Pick<Message, 'cluster' | 'server'>;

const section = (title: string, items: readonly Partial<Problem>[]): string[] =>
  items.length === 0
    ? []
    : [
        title,
        ...items.flatMap(({ what, advice }) => [`- ${what}`, ...(advice ? [`  To do: ${advice}`] : [])]),
        '',
      ];

function messageOf(
  sender: Sender,
  headline: string,
  lines: readonly string[],
): Pick<Message, 'subject' | 'text'> {
  const subject = [...printable(`${sender.cluster}: ${headline}`)].slice(0, SUBJECT_LENGTH_MAX).join('');
  const end = `The server ${sender.server} has sent this. For the present state, run: ringfs status`;
  return { subject, text: `${[...lines, end].map(printable).join('\n')}\n` };
}

/** `whenOver` is the headline if no problem is left. */
export function newsMessage(sender: Sender, { begun, lasting, ended }: News, whenOver: string): Message {
  const problems = [
    ...begun.map((each) => ({ ...each, isNew: true })),
    ...lasting.map((each) => ({ ...each, isNew: false })),
  ];
  const headline = begun[0]?.what ?? (lasting.length === 0 ? whenOver : `ended: ${ended[0]!.what}`);
  const lines = [
    ...section('New:', begun),
    ...section('Ended:', ended),
    ...section('Reported before:', lasting),
  ];
  const state = problems.length === 0 ? 'ok' : 'problem';
  return { state, ...messageOf(sender, headline, lines), ...sender, problems, ended };
}

export function testMessage(sender: Sender): Message {
  const lines = ['This is a test. The alerts of this cluster will arrive here.', ''];
  const headline = `a test of the alerts, from ${sender.server}`;
  return { state: 'test', ...messageOf(sender, headline, lines), ...sender, problems: [], ended: [] };
}

const ENTITIES: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;', '`': "'" };

/** Chats read `text` as markup. A block of code keeps names from becoming links or mentions. */
export function forChat(message: Message): Message {
  const escaped = `${message.subject}\n\n${message.text}`.replaceAll(/[&<>`]/g, (char) => ENTITIES[char]!);
  return { ...message, text: `\`\`\`\n${escaped}\`\`\`` };
}
