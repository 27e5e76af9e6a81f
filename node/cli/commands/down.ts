import type { AvailabilityReport } from '../../api/index.ts'
import { stopDaemon } from '../../client/index.ts'
import type { LendingReport } from '../../lending/index.ts'
import type { Flags } from '../action.ts'
import { get } from '../request.ts'
import { commandPrefix, type Session } from '../session.ts'
import { refuseUnnamedDev } from './own-daemon.ts'

/** `roost down`: stops the daemon. Local units keep running, and the daemon adopts them when it starts again. */
export async function down(session: Session, _operands: readonly string[], { handOver }: Flags): Promise<void> {
  await refuseUnnamedDev(session)
  const isServer = await get<AvailabilityReport>(session, '/node/availability').then(
    ({ kind }) => kind === 'always',
    () => false,
  )
  // A client lends nothing, and has no offer.
  const lending = await get<LendingReport>(session, '/node/offer').catch(() => undefined)
  const status = await (handOver
    ? stopDaemon(session.fetch, '/shutdown?handOver=true')
    : stopDaemon(session.fetchAnyVersion, '/shutdown'))
  session.output.document({ id: status.id, name: status.name, pid: status.pid, unavailable: status.unavailable })
  session.output.line(`${status.name} is down`)
  const roost = commandPrefix(session.globals)
  if (lending?.resources.cores?.used)
    session.output.progress(
      lending.pause && !lending.pause.exempts
        ? 'it is paused, so its jobs stay suspended, and keep their memory'
        : `its jobs go on without the daemon; to take the machine back, run \`${roost} up --detach\` and \`${roost} node pause\``,
    )
  for (const warning of status.stopWarnings) session.output.progress(warning, 'warning')
  if (status.unavailable.length > 0)
    session.output.progress(
      `unavailable to other machines until it is back: ${status.unavailable.join(', ')}`,
      'warning',
    )
  if (status.unavailable.length > 0 && !handOver && isServer)
    session.output.progress(
      'a server keeps its votes through a restart; before a long stop, use `roost down --hand-over`',
    )
}
