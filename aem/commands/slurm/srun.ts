import { fstatSync } from 'node:fs'
import { basename } from 'node:path'
import { SBATCH_OPTIONS } from '../../description/index.ts'
import { defaultNameOf, startsWithAssignment } from '../../protocol/index.ts'
import { parseSrunOptions, SRUN_SYNTAX, usageError, type Arguments } from '../../slurm/index.ts'
import { loadExec } from '../interactive/index.ts'
import { loadForeground } from '../launch/index.ts'
import { sbatchWords } from './sbatch.ts'
import { withNotesOf } from './notes.ts'
import type { Tool } from './tool.ts'

/** Options that sbatch has too, but that here apply only to the step. */
const STEP_OPTIONS = new Set('error input open-mode output quiet test-only verbose wait'.split(' '))
/** Options that apply to both the job and the step. The step inherits the others from the job. */
const COMMON_OPTIONS = new Set(['cpus-per-task'])

/** srun outside a job: submits a job whose script calls the srun inside it, and stays connected. */
export const srun: Tool = {
  ...SRUN_SYNTAX,
  operands: 'PROGRAM [ARGUMENT...]',
  relaysOutput: true,
  async run(plain, { given, options, operands: command }) {
    const [program] = command
    if (program === undefined) throw usageError('no command given')
    const terminal = options.has('pty')
    // A task has a session of its own, in which it would lose the terminal.
    const step = (own: Arguments['given']): string[] => (terminal ? ['env', ...command] : stepCommand(own, command))
    const job = options.get('jobid')
    if (job !== undefined)
      return (await loadExec()).exec(plain, job, step(given.filter(([name]) => name !== 'jobid')), { terminal })

    const context = withNotesOf('srun', plain, options.has('quiet'))
    const { planFile, runInForeground } = await loadForeground()
    const plans = await planFile(context, 'srun', {
      wrap: 'exec "$@"',
      args: step(given.filter(([name]) => !isForJob(name) || COMMON_OPTIONS.has(name))),
      sbatch: [
        `--job-name=${startsWithAssignment(command) ? defaultNameOf(command) : basename(program)}`,
        '--no-requeue',
        ...sbatchWords(given.filter(([name]) => isForJob(name))),
      ],
      foreground: {
        interactive: { input: process.stdin.isTTY || !fstatSync(0).isCharacterDevice(), terminal },
        ...(terminal && { env: { TERM: process.env['TERM'] ?? 'xterm' } }),
        ...(options.has('immediate') && { 'queue-timeout': `${options.get('immediate') || 1}s` }),
      },
    })
    for (const plan of plans.values()) await runInForeground(context, plan, {})
  },
}

function isForJob(name: string): boolean {
  return !STEP_OPTIONS.has(name) && SBATCH_OPTIONS.some((option) => option.name === name)
}

/** Returns the call of srun inside the job. Throws now for an option that would be refused after the wait for nodes. */
function stepCommand(given: Arguments['given'], command: readonly string[]): string[] {
  const words = [...given.map(([name, value]) => `--${name}=${value}`), '--', ...command]
  parseSrunOptions(words)
  return ['srun', ...words]
}
