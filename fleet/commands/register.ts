import type { CommandModule } from '../../overlay/contract/index.ts'
import { declare } from './declare.ts'

export const commands: CommandModule = {
  register(program) {
    declare(program, 'fleet', 'configure, update and repair many machines at once', 'enroll', 'exec -- uptime')
  },
}
