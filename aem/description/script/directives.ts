import type { Draft, Origin } from '../draft.ts'

/** A script comment that holds job options. */
export interface Directive {
  readonly kind: 'ROOST' | 'SBATCH' | 'vishnu'
  /** The rest of the line after the prefix. */
  readonly text: string
  readonly origin: Origin
}

const MARKS = [
  ['ROOST', /^#ROOST(?=\s|$)/],
  ['SBATCH', /^#SBATCH(?=[\s-]|$)/],
  ['vishnu', /^#%\s*(?=vishnu_)/i],
] as const

/** Detects a script: the text starts with `#!` or has a directive among its leading comments. */
export function isScript(text: string): boolean {
  return text.startsWith('#!') || directivesIn(text).above.length > 0
}

/** Splits directives into those `above` and `below` the first command. As in sbatch, only the former take effect. */
export function directivesIn(text: string): {
  readonly above: readonly Directive[]
  readonly below: readonly Directive[]
} {
  const above: Directive[] = []
  const below: Directive[] = []
  let isAbove = true
  for (const [index, line] of text.split(/\r?\n/).entries()) {
    isAbove &&= /^\s*(#|$)/.test(line)
    const directive = directiveOf(line, index + 1)
    if (directive) (isAbove ? above : below).push(directive)
  }
  return { above, below }
}

/** Refuses a directive that is not UTF-8 before its comment. Unlike the commands, its values are stored as text. */
export function requireUtf8(directives: readonly Pick<Directive, 'text' | 'origin'>[], draft: Draft): void {
  for (const { text, origin } of directives) {
    if (text.isWellFormed()) continue
    const [beforeComment = ''] = /^(?:"[^"]*"|'[^']*'|\S#|[^#])*/.exec(text) ?? []
    if (!beforeComment.isWellFormed())
      throw draft.fault(origin, 'this line is not valid UTF-8', { hint: 'save the file as UTF-8' })
  }
}

/** Warns about lines that look like directives but have no effect. */
export function noteInactiveDirectives(text: string, below: readonly Directive[], draft: Draft): void {
  const [first, ...others] = below
  const more = others.length > 0 ? `, like ${others.length} more` : ''
  if (first) draft.note(first.origin, `ignored because it comes after the first command${more}`)
  const index = text.split('\n').findIndex((line) => /^\s+#SBATCH\s+-/.test(line))
  if (index !== -1)
    draft.note({ line: index + 1, column: 1, name: '#SBATCH' }, 'indented directives are ignored, as in Slurm')
}

function directiveOf(line: string, number: number): Directive | undefined {
  for (const [kind, mark] of MARKS) {
    const found = mark.exec(line)?.[0]
    if (found !== undefined)
      return {
        kind,
        text: line.slice(found.length),
        origin: { line: number, column: found.length + 1, name: found.trim() },
      }
  }
  return undefined
}
