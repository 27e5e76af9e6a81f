import { timeText } from '../../../lib/terminal/index.ts'
import type { TaskStatus } from '../../../overlay/index.ts'
import type { DoctorReply } from '../../api/index.ts'

/** Returns a warning for each periodic task that keeps failing. Other members see a check's name, but not its detail. */
export function checkTasks(tasks: readonly TaskStatus[]): DoctorReply['checks'] {
  return tasks
    .filter(({ keepsFailing }) => keepsFailing)
    .map(({ name, about, failuresCount, lastSuccessAtMs, lastError }) => {
      const where = about === undefined ? '' : ` for ${about}`
      const success = lastSuccessAtMs === undefined ? 'none since it started' : timeText(lastSuccessAtMs)
      return {
        name: `task ${name}`,
        state: 'warning',
        detail: `failed ${failuresCount} times in a row${where} (last success: ${success}): ${lastError?.message}`,
        hint: 'remove the cause, and the daemon will try again; `roost doctor --tasks` shows every task',
      }
    })
}
