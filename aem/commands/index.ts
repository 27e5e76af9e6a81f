import type { CommandModule, ConsoleAction } from '../../overlay/contract/index.ts'
import { followingJob } from './arguments.ts'
import { registerControl } from './control/index.ts'
import { registerInteractive } from './interactive/index.ts'
import { launchActions, registerLaunch, registerRun } from './launch/index.ts'
import { registerReservations } from './reservations/index.ts'
import { registerResults, resultActions } from './results/index.ts'
import { registerSlurm } from './slurm/index.ts'
import { registerStatus, statusActions } from './status/index.ts'
import { registerTes } from './tes/index.ts'
import { registerTrace, traceActions } from './trace/index.ts'

export { submitFromDirectory } from '../client/index.ts'
export { activeReference } from '../protocol/index.ts'

/** Declares the job commands. Each implementation is loaded on first use. */
export const commands: CommandModule = {
  completions: { job: async (...call) => (await import('./completions.ts')).completeJobs(...call) },
  register(program, given, word) {
    // Declaring all commands takes several per cent of the time of a short job.
    if (word === 'run') return registerRun(program, given)
    if (word === 'slurm') return registerSlurm(program, given)
    const context = followingJob(program, given)
    registerLaunch(program, context)
    registerStatus(program, context)
    registerResults(program, context)
    registerTrace(program, context)
    registerInteractive(program, context)
    registerTes(program, context)
    registerControl(program, context)
    registerReservations(program, context)
    registerSlurm(program, context)
  },
}

export const consoleActions: Readonly<Record<string, ConsoleAction>> = {
  ...launchActions,
  ...resultActions,
  ...statusActions,
  ...traceActions,
}
