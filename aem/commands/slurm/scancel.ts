import type { CommandContext } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { CLUSTER_NAME, optionsIn, usageError } from '../../slurm/index.ts'
import { sendJobAction, signalNamed } from '../../client/index.ts'
import { loadExec } from '../interactive/index.ts'
import { userName } from '../invocation.ts'
import type { JobRow } from './job-row.ts'
import { actOnJobs, filtersOf } from './job-selection.ts'
import { parseStates } from './states.ts'
import { listOf, type Tool } from './tool.ts'

export const scancel: Tool = {
  program: 'scancel',
  operands: '[JOB[_INDEX]...]',
  options: optionsIn(
    'account/A= batch/b full/f jobname= me name/n= nodelist/w= partition/p= quiet/Q signal/s= state/t= users/u=',
  ),
  async run(context, args) {
    const { options, operands } = args
    const [filters, states, accounts] = [filtersOf(args), listOf(args, 'state'), listOf(args, 'account')]
    const ids = operands.length > 0 ? operands : undefined
    if (![ids, states, accounts, ...Object.values(filters)].some((list) => list?.length))
      throw usageError('No job identification provided')
    // Ignoring the filter, as squeue does, would cancel more jobs than the user means.
    if (accounts?.some((name) => name !== CLUSTER_NAME))
      throw usageError(`every job's account is ${CLUSTER_NAME}; select jobs by number, --name or --state`)
    const signal = signalNamed(options.get('signal') ?? 'KILL')
    const cancels = signal === 'KILL'
    const selection = {
      ...filters,
      ids,
      users: filters.users ?? (ids ? undefined : [userName()]),
      states: states && parseStates(states),
      arrays: cancels && !states && !filters.nodes ? 'whole' : 'expanded',
    } as const
    await actOnJobs(context, selection, async (row) => {
      if (cancels) return row.hasEnded || sendJobAction(context, 'cancel', { id: row.id })
      const isRunning = !row.hasEnded && !row.isPending
      // A filter or an array's number selects only running jobs.
      if (!isRunning && (!ids || row.id !== row.listed.id || options.has('quiet'))) return undefined
      if (!isRunning || options.has('full') || !(await row.description())?.tasks)
        return sendJobAction(context, 'signal', { id: row.id, signal })
      return signalPart(context, row, signal, options.has('batch') ? 'script' : 'tasks')
    })
  },
}

/** Signals only a job's script, or only the tasks of its steps. The daemon cannot tell them apart, but the unit can. */
async function signalPart(
  context: CommandContext,
  row: JobRow,
  signal: string,
  part: 'script' | 'tasks',
): Promise<void> {
  if ((await row.state()) === 'SUSPENDED')
    throw new RoostError('CONFLICT', `job ${row.number} is suspended`, { hint: 'resume it first, or use --full' })
  const { Session } = await loadExec()
  // The job may end on the signal and take this session with it, so the session reports before it sends.
  const command = ['/bin/sh', '-c', '. "$ROOST_TOOLS/library.sh" && echo && send_signal "$0" "$1"', signal, part]
  const session = await Session.open({ context, id: row.id, unit: 0, signal: context.signal }, { command })
  const printed = { stdout: '', stderr: '' }
  const status = await session.read((stream, bytes) => (printed[stream] += Buffer.from(bytes).toString()))
  if (status !== 0 && !(printed.stdout && status > 128))
    throw new RoostError('UNIT_FAILED', `cannot signal job ${row.number}: ${printed.stderr.trim()}`, {
      hint: 'use --full to signal all of its processes',
    })
}
