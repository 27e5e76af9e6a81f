import type { Draft } from '../draft.ts'

/** Batch systems whose directives are recognised but not translated. `#$Id$` and `# @author` are plain comments. */
const SYSTEMS = [
  { name: '#PBS', system: 'PBS', pattern: /^\s*#PBS(\s|-)/ },
  { name: '#$', system: 'Grid Engine', pattern: /^\s*#\$\s*-/ },
  { name: '#BSUB', system: 'LSF', pattern: /^\s*#\s*BSUB\s*-/ },
  { name: '# @', system: 'LoadLeveler', pattern: /^\s*#\s*@\s*(\w[\w.]*\s*=|queue\s*$)/i },
  { name: '#OAR', system: 'OAR', pattern: /^\s*#OAR\s+-/ },
] as const

export function hasForeignDirectives(text: string): boolean {
  return text.split('\n').some((line) => SYSTEMS.some(({ pattern }) => pattern.test(line)))
}

/** Adds one warning for each batch system whose directives are ignored, at its first directive. */
export function noteForeignDirectives(text: string, draft: Draft): void {
  const lines = text.split('\n')
  for (const { name, system, pattern } of SYSTEMS) {
    const [line, ...others] = lines.flatMap((content, index) => (pattern.test(content) ? [index + 1] : []))
    if (line === undefined) continue
    const subject =
      others.length === 0 ? `this ${system} directive is` : `${others.length + 1} ${system} directives are`
    draft.note({ line, column: 1, name }, `${subject} ignored; use #SBATCH or #ROOST lines to set resources and limits`)
  }
}
