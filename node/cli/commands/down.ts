import { stopDaemon } from '../../client/index.ts'
import type { Session } from '../session.ts'
import { refuseUnnamedDev } from './own-daemon.ts'

/** `roost down`: stops the daemon. Local units keep running, and the daemon adopts them when it starts again. */
export async function down(session: Session): Promise<void> {
  await refuseUnnamedDev(session)
  const status = await stopDaemon(session.fetch, '/shutdown')
  session.output.document({ id: status.id, name: status.name, pid: status.pid, unavailable: status.unavailable })
  session.output.line(`${status.name} is down`)
  if (status.unavailable.length > 0)
    session.output.progress(
      `unavailable to other machines until it is back: ${status.unavailable.join(', ')}`,
      'warning',
    )
}
