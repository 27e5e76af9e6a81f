import { basename } from 'node:path'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError, type Plain } from '../../../overlay/index.ts'
import { NEXTFLOW_WRAPPER, optionsNamed, SBATCH_OPTIONS } from '../../description/index.ts'
import { jobNumberOf } from '../../protocol/index.ts'
import { usageError, type Arguments } from '../../slurm/index.ts'
import { estimateJob, jobEvents, sendJobAction, showJob } from '../../client/index.ts'
import { loadSubmit } from '../launch/index.ts'
import { withNotesOf } from './notes.ts'
import type { Tool } from './tool.ts'

export const sbatch: Tool = {
  program: 'sbatch',
  operands: '[SCRIPT [ARGUMENT...]]',
  options: SBATCH_OPTIONS,
  optionsNamed,
  takesCommand: true,
  async run(plain, { given, options, operands: [script, ...args] }) {
    const wrap = options.get('wrap')
    if (wrap !== undefined && script !== undefined) throw usageError('give either a script or --wrap')
    const context = withNotesOf('sbatch', plain)
    const file = wrap !== undefined ? 'wrap' : script === undefined || script === '/dev/stdin' ? '-' : script
    // The final `--` makes any script a Slurm script, even without directives or options.
    const flags = { args, sbatch: [...sbatchWords(given), '--'], ...(wrap !== undefined && { wrap }) }
    const submit = await loadSubmit()
    await submit(
      context,
      file,
      flags,
      async (id, { parsable, quiet, wait }, { raw, lacks }) => {
        if (lacks && basename(file) === NEXTFLOW_WRAPPER) await refuseIfUnschedulable(context, id, raw)
        if (!wait) await warnAboutCopy(context, id)
        if (parsable || !quiet) context.output.line(`${parsable ? '' : 'Submitted batch job '}${jobNumberOf(id)}`)
      },
      (id) => highestExitCode(context, id),
    )
  },
}

/** Writes options in the form that the script reader takes. */
export function sbatchWords(given: Arguments['given']): string[] {
  return given
    .filter(([name]) => name !== 'wrap')
    .map(([name, value]) => (value || optionsNamed(name)[0]?.value === 'required' ? `--${name}=${value}` : `--${name}`))
}

/** Returns the highest exit code of a finished array's elements. The array's own is that of the first that failed. */
async function highestExitCode(context: CommandContext, id: string): Promise<number> {
  let highest = 0
  for await (const entry of jobEvents(context, id, { from: 1, follow: true }))
    for (const { event } of entry.type === 'elements' ? entry.events : [])
      if (event.type === 'ended') highest = Math.max(highest, event.exitCode)
  return highest
}

/**
 * Cancels a Nextflow task and throws, if no machine could run it even when all are back. Other jobs wait for a machine to
 * join, but Nextflow shows what sbatch says only if it fails, so its user would never learn why the pipeline has stalled.
 */
async function refuseIfUnschedulable(context: CommandContext, id: string, raw: Plain): Promise<void> {
  const error = await estimateJob(context, raw).then(() => undefined, asRoostError)
  // After any other error the job may still run, so its number must be printed.
  if (error?.code !== 'UNSCHEDULABLE') return
  await sendJobAction(context, 'cancel', { id, reason: 'no machine can run it' })
  throw new RoostError('UNSCHEDULABLE', `no machine can run the task: ${error.message}`, {
    hint: "if it is too large, set process.resourceLimits in Nextflow's configuration to a machine's size, which `sinfo -N -l` shows",
  })
}

async function warnAboutCopy(context: CommandContext, id: string): Promise<void> {
  // The job has been accepted, so its number must be printed whatever happens here.
  const stage = (await showJob(context, id).catch(() => undefined))?.description?.stage
  if (stage?.snapshot)
    context.output.progress(
      `the job runs in a copy of ${stage.directory}; fetch its files with \`roost get ${jobNumberOf(id)}\`, or submit from a mounted volume or a shared directory`,
      'warning',
    )
}
