import type { Origin } from '../draft.ts'

/** A script comment that holds job options. */
export interface Directive {
  readonly kind: 'ROOST' | 'SBATCH' | 'vishnu'
  /** The rest of the line after the prefix. */
  readonly text: string
  readonly origin: Origin
}

const MARKS = [
  ['ROOST', /^#ROOST(?=\s|$)/],
  ['SBATCH', /^#SBATCH(?=\s|$)/],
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
    isAbove &&= line.trim() === '' || line.startsWith('#')
    const directive = directiveOf(line, index + 1)
    if (directive) (isAbove ? above : below).push(directive)
  }
  return { above, below }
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
