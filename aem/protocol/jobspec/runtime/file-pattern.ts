/** A literal, or a shell expansion without its `$`: `NAME`, `{NAME:-default}` or `(command)`. */
type Part = string | { readonly variable: string }

/** What Slurm writes for `%a` outside an array. */
const NO_INDEX = 4_294_967_294
/** Slurm pads numbers to at most this width. */
const WIDTH_MAX = 10

const NUMBERS: Readonly<Record<string, string>> = {
  A: '{SLURM_ARRAY_JOB_ID:-$SLURM_JOB_ID}',
  a: `{SLURM_ARRAY_TASK_ID:-${NO_INDEX}}`,
  b: `((\${SLURM_ARRAY_TASK_ID:-${NO_INDEX}} % 10))`,
  J: 'SLURM_JOB_ID',
  j: 'SLURM_JOB_ID',
  n: 'SLURM_NODEID',
  r: '{SLURM_RESTART_COUNT:-0}',
  S: 'SLURM_JOB_ID',
  s: 'SLURM_STEP_ID',
  t: 'SLURM_PROCID',
}
const TEXTS: Readonly<Record<string, string>> = { N: 'SLURMD_NODENAME', u: 'SLURM_JOB_USER', x: 'SLURM_JOB_NAME' }

/**
 * Translates a file name pattern of sbatch or srun into parts that a shell expands in the environment of the script or
 * the task. As in Slurm, a backslash anywhere turns the placeholders off, and an unknown placeholder stays as it is.
 */
export function splitFilePattern(pattern: string, program: 'sbatch' | 'srun'): Part[] {
  if (pattern.includes('\\')) return [pattern.replaceAll(/\\(\\?)/g, '$1')]
  return pattern.split(/(%%|%\d*[A-Za-z])/).flatMap((text): Part[] => {
    const [, width = '', letter = ''] = /^%(\d*)([A-Za-z%])$/.exec(text) ?? []
    const [number, word] = [NUMBERS[letter], TEXTS[letter]]
    if (letter === '%') return ['%']
    if (letter === 's' && program === 'sbatch') return ['batch']
    if (word !== undefined) return [{ variable: word }]
    if (number === undefined) return text === '' ? [] : [text]
    const variable = width === '' ? number : `(printf %0${Math.min(Number(width), WIDTH_MAX)}d "$${number}")`
    return letter === 'J' && program === 'srun' ? [{ variable }, '.', { variable: 'SLURM_STEP_ID' }] : [{ variable }]
  })
}
