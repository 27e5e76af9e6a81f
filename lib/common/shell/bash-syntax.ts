/** Finds bash syntax in code that `sh` will run. On Debian and Ubuntu that is dash, which misreads some of it silently. */

const COMMAND_START = String.raw`(?:^|[;&|({!\x60]|\b(?:if|then|elif|else|while|until|do) )[ \t]{0,80}`

const CONSTRUCTS: readonly (readonly [name: string, pattern: RegExp])[] = [
  ['&>', /(?<![&>])&>/],
  ['>&FILE', />& ?[A-Za-z./~]/],
  ['|&', /\|&/],
  ['[[', command(/\[\[\s/)],
  ['==', command(/(?:\[|test) [^\]\n;&|]{0,200} == /)],
  ['source', command(/source[ \t]/)],
  ['{A..B}', /\{(?:-?\d+\.\.-?\d+|[A-Za-z]\.\.[A-Za-z])(?:\.\.-?\d+)?\}/],
  ['{A,B}', /(?<!\$)\{[^\s{},;]*,[^\s{};]*\}/],
  ['<(', /<\(/],
  ['>(', />\(/],
  ['<<<', /<<</],
  ['((', command(/(?:for ?)?\(\([^()\n]*\)\)/)],
  ["$'", /\$'/],
  ['$[', /\$\[/],
  ['NAME=(', /\w\+?=\(/],
  ['NAME+=', command(/\w+\+=/)],
  ['${NAME/A/B} and the like', /\$\{(?:!\w|#?\w+(?:[[/^,]|:[\d: ]))/],
  ['$RANDOM', /\$\{?RANDOM\b/],
  ['function', command(/function +\w/)],
  ['echo -e', command(/echo -n?en? /)],
  ['pipefail', command(/set [-\w ]{0,80}o pipefail/)],
  ...['declare', 'disown', 'let', 'mapfile', 'pushd', 'readarray', 'shopt'].map(
    (name) => [name, command(new RegExp(`${name}(?![^\\s;])`))] as const,
  ),
]

/** What the shell does not read as syntax: arithmetic, escapes, quotes and comments. */
const LITERAL = /\$\(\((?:[^()]|\([^()]*\))*\)\)|\\.|'[^']*'|"(?:\\.|[^"\\])*"|(?<![^\s;&|])#[^\n]*/gs
/** A here-document: its delimiter, the rest of that line, and its text. */
const HERE_DOCUMENT = /(?<!<)<<-? ?['"\\]?([A-Za-z_]\w*)\b['"]?(.*)\n[^]*?^\t*\1$/gm
/** Limits the time that a huge script takes. */
const CODE_CHARS_MAX = 64 * 1024
/** Each `<<` that is never closed costs a search of the whole script. */
const HERE_DOCUMENTS_COUNT_MAX = 100

/** Names the bash syntax that shell code has outside quotes. */
export function bashSyntaxIn(code: string): string[] {
  if (code.length > CODE_CHARS_MAX || code.split('<<').length - 1 > HERE_DOCUMENTS_COUNT_MAX) return []
  const bare = code.replaceAll(HERE_DOCUMENT, '$2').replaceAll(LITERAL, syntaxIn)
  return CONSTRUCTS.filter(([, pattern]) => pattern.test(bare)).map(([name]) => name)
}

/** Replaces a literal with a placeholder. `$RANDOM` stays between double quotes, where sh silently expands it to nothing. */
function syntaxIn(literal: string): string {
  if (literal.startsWith("'")) return "'"
  return /^".*(?<!\\)\$\{?RANDOM\b/s.test(literal) ? '$RANDOM' : '_'
}

function command({ source }: RegExp): RegExp {
  return new RegExp(COMMAND_START + source, 'm')
}
