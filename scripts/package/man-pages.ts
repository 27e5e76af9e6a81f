import { allHelp, type CommandHelp } from '../docs/cli-reference.ts'

const FILES = {
  '~/.config/roost/config.yaml, /etc/roost/config.yaml': 'The configuration. The daemon reloads it on SIGHUP.',
  '~/.local/share/roost': "The node's keys, data and log.",
  'share/doc/roost/docs': "The manual, under roost's installation prefix, such as /usr.",
}

/** Returns a man(7) page for each command, generated from its help and named like `roost-fs-ls`. */
export async function manPages(version: string, date: Date): Promise<Map<string, string>> {
  const commands = await allHelp()
  return new Map(
    commands.map((command) => {
      const name = nameOf(command)
      const title = `.TH ${name.toUpperCase()} 1 ${date.toISOString().slice(0, 10)} "roost ${version}"`
      const related = commands.filter((other) => isParent(command, other) || isParent(other, command))
      const references = related.map((other) => `.BR ${escape(nameOf(other))} (1)`).join(',\n')
      return [name, [title, '.nh', '.ad l', ...body(command), '.SH SEE ALSO', references, ''].join('\n')]
    }),
  )
}

function body(command: CommandHelp): string[] {
  const [usage = '', description = '', ...blocks] = command.help.trim().split(/\n{2,}/)
  const about = escape(description.replaceAll(/\s+/g, ' '))
  const sections = blocks.map((block) => /^(?:([A-Z].{0,40}):\n)?([^]*)$/.exec(block)!)
  const files = Object.entries(FILES).map(([path, meaning]) => entry(path, meaning))
  return [
    `.SH NAME\n${escape(nameOf(command))} \\- ${about}`,
    `.SH SYNOPSIS\n${escape(usage.replace('Usage: ', ''))}`,
    `.SH DESCRIPTION\n${about.replace(/^./, (first) => first.toUpperCase()).replace(/\.?$/, '.')}`,
    ...sections.flatMap(([, heading, text = '']) => (heading ? [] : `.PP\n${paragraph(text)}`)),
    ...sections.flatMap(([, heading, text = '']) =>
      heading
        ? `.SH ${escape(heading.toUpperCase())}\n${heading === 'Examples' ? verbatim(text) : paragraph(text)}`
        : [],
    ),
    ...(command.words.length === 0 ? ['.SH FILES', ...files] : []),
  ]
}

/** Converts prose, a list of two columns, or other indented text. */
function paragraph(text: string): string {
  if (!/^ /m.test(text)) return escape(text)
  const rows = text.split(/\n(?! {3})/).map((row) => /^ {2}(\S.*?)(?:\s{2,}([^]*))?$/.exec(row))
  if (!rows.every((row) => row !== null)) return verbatim(text)
  return rows.map(([, term = '', meaning = '']) => entry(term, meaning)).join('\n')
}

function entry(term: string, meaning: string): string {
  return `.TP\n\\fB${escape(term)}\\fR\n${escape(meaning.replaceAll(/\s+/g, ' '))}`
}

function verbatim(text: string): string {
  return `.nf\n${escape(text)}\n.fi`
}

/** Escapes text for roff, so that commands can be copied from the formatted page. */
function escape(text: string): string {
  const signs: Record<string, string> = {
    '\\': 'e',
    '-': '-',
    "'": '(aq',
    '"': '(dq',
    '`': '(ga',
    '~': '(ti',
    '^': '(ha',
  }
  return text.replaceAll(/[\\'"`~^-]/g, (sign) => `\\${signs[sign]}`).replaceAll(/^\./gm, '\\&.')
}

function nameOf({ words }: CommandHelp): string {
  return ['roost', ...words].join('-')
}

function isParent(parent: CommandHelp, { words }: CommandHelp): boolean {
  return words.length > 0 && words.slice(0, -1).join() === parent.words.join()
}
