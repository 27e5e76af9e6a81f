import type { CommandModule } from '../../overlay/contract/index.ts'
import { registerControl } from './control/index.ts'
import { registerInteractive } from './interactive/index.ts'
import { registerLaunch } from './launch/index.ts'
import { registerReservations } from './reservations/index.ts'
import { registerResults } from './results/index.ts'
import { registerStatus } from './status/index.ts'

export { submitFromDirectory } from './client/index.ts'

/** Declares the job commands. Each implementation is loaded on first use. */
export const commands: CommandModule = {
  register(program, context) {
    registerLaunch(program, context)
    registerStatus(program, context)
    registerResults(program, context)
    registerInteractive(program, context)
    registerControl(program, context)
    registerReservations(program, context)
  },
}
