import { agoText } from '../../../lib/terminal/index.ts'
import type { DoctorReply } from '../../api/index.ts'
import { get } from '../request.ts'
import type { Session } from '../session.ts'

/** `roost doctor --tasks`: lists the daemon's periodic tasks. */
export async function listTasks(session: Session): Promise<void> {
  const { tasks = [] } = await get<DoctorReply>(session, '/doctor')
  session.output.document({ tasks })
  const rows = tasks.map(({ name, about, isRunning, keepsFailing, failuresCount, lastSuccessAtMs, lastError }) => ({
    task: about === undefined ? name : `${name} (${about})`,
    state: keepsFailing ? 'failing' : isRunning ? 'running' : 'waiting',
    failures: failuresCount,
    'last success': lastSuccessAtMs === undefined ? '-' : agoText(lastSuccessAtMs),
    'last error': lastError ? `${agoText(lastError.atMs)}: ${lastError.message}` : '-',
  }))
  session.output.table(rows, ['task', 'state', 'failures', 'last success', 'last error'])
}
