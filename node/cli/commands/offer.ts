import { inLocalTime, durationText, sizeText, unitDurationFlagMs } from '../../../lib/terminal/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import type { LendingReport } from '../../lending/index.ts'
import type { Flags } from '../action.ts'
import { get, send } from '../request.ts'
import { commandPrefix, type Session } from '../session.ts'
import { readDelayMs, readOfferFlags, readUntilMs } from './offer-flags.ts'
import { forgetPausedAlong, pauseOtherGrids, resumeOtherGrids, warnOfOtherGrids } from './other-grids.ts'

/** `roost node offer`: applies the flags, if any, and prints what the machine lends. */
export async function offerNode(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  const { output } = session
  const change = await readOfferFlags(flags, () => get(session, '/node/offer'))
  const report: LendingReport = await (change
    ? send(session, 'PUT', '/node/offer', change)
    : get(session, '/node/offer'))
  const rows = Object.entries(report.resources).map(([resource, { lent, total, used, enforcedBy = 'no limit' }]) => {
    const text = resource === 'memory' || resource === 'disk' ? sizeText : String
    const amounts = { lends: text(lent), of: text(total), used: used === undefined ? '' : text(used) }
    return { resource, ...amounts, enforcement: enforcedBy }
  })
  output.table(rows, ['resource', 'lends', 'of', 'used', 'enforcement'])
  output.line('')
  output.line(`files    up to ${sizeText(report.storeBytes)} of the disk`)
  if (report.guestPriority) output.line(`others   run at ${report.guestPriority}`)
  const condition = report.isFlexible ? ', if that costs less than waiting' : ''
  const { moveAfterMs } = report.offer
  const when =
    moveAfterMs === 0 ? 'as soon as they are suspended' : `that have been suspended for ${durationText(moveAfterMs)}`
  output.line(`move     jobs ${when}${condition}`)
  if (report.offer.when === undefined) output.line('when     always')
  printState(session, report)
  printWarnings(session, report)
  if (change) await warnOfOtherGrids(session)
}

/** Implements `roost node pause`. */
export async function pauseNode(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  const { for: length, until, moveAfter } = flags
  if (length !== undefined && until !== undefined) throw new RoostError('USAGE', 'give --for or --until, not both')
  const nowMs = Date.now()
  const request = {
    ...(typeof until === 'string' && { forMs: readUntilMs(until, nowMs) - nowMs }),
    ...(typeof length === 'string' && { forMs: unitDurationFlagMs('--for', length) }),
    ...(typeof moveAfter === 'string' && { moveAfterMs: readDelayMs(moveAfter, '--move-after') }),
  }
  const report = await send<LendingReport>(session, 'POST', '/node/pause', request)
  printState(session, report)
  printWarnings(session, report)
  await forgetPausedAlong(session)
  await pauseOtherGrids(session, request)
  session.output.progress(`end the pause with \`${commandPrefix(session.globals)} node resume\``)
  await warnOfOtherGrids(session)
}

/** Implements `roost node resume`. */
export async function resumeNode(session: Session): Promise<void> {
  const report = await send<LendingReport>(session, 'DELETE', '/node/pause')
  printState(session, report)
  printWarnings(session, report)
  await forgetPausedAlong(session)
  await resumeOtherGrids(session)
  if (report.pause)
    session.output.progress(
      `to lend the machine now, run \`${commandPrefix(session.globals)} node offer --when always\``,
    )
}

/** Summarises an offer in one line. */
export function describeOffer({ offer, resources, storeBytes, pause }: LendingReport): string {
  const { cores, memory, gpus, disk } = resources
  const parts = [
    cores && `${cores.lent} of ${cores.total} cores`,
    memory && `${sizeText(memory.lent)} of memory`,
    gpus?.total && `${gpus.lent} of ${gpus.total} GPUs`,
    disk?.enforcedBy ? `${sizeText(disk.lent)} of disk` : `any free disk (${sizeText(storeBytes)} for files)`,
    whenText(offer.when),
  ]
  return `${parts.filter(Boolean).join(', ')}${pause ? `; now ${inLocalTime(pause.reason)}` : ''}`
}

/** Shows a range of whole hours as `--when` takes it. */
function whenText(condition: string | undefined): string {
  if (condition === undefined) return 'at all times'
  const [, from, operator, until] = /^Hour >= (\d\d?) (&&|\|\|) Hour < (\d\d?)$/.exec(condition) ?? []
  const isRange = from && until && (operator === '&&') === Number(from) < Number(until)
  return isRange ? `from ${from.padStart(2, '0')}:00 to ${until.padStart(2, '0')}:00` : `when ${condition}`
}

export function printWarnings({ output }: Session, { warnings }: LendingReport): void {
  for (const warning of warnings) output.progress(`warning: ${warning}`)
}

function printState({ globals, output }: Session, report: LendingReport): void {
  const { offer, pause, suspendedCount } = report
  output.document(report)
  const readings = Object.entries(report.readings).map(([name, value]) => `${name} = ${value}`)
  if (offer.when !== undefined)
    output.line(`when     ${offer.when}${report.exemptsOwner ? ' (for other members only)' : ''}`)
  if (readings.length > 0) output.line(`now      ${readings.join(', ')}`)
  const state = pause?.reason ?? (report.refusal === undefined ? 'lending' : 'not accepting jobs')
  output.line(`state    ${inLocalTime(state)}`)
  if (suspendedCount === 0) return
  if (pause?.isFlexible) {
    output.line(`jobs     ${suspendedCount} suspended, to be moved only if that costs less than waiting`)
    return output.progress(`to free their memory now, run \`${commandPrefix(globals)} node pause --move-after 0\``)
  }
  const leftMs = pause ? (pause.moveAtMs ?? Infinity) - Date.now() : 0
  const moving = leftMs > 0 ? `to be moved in ${durationText(leftMs)}` : 'being moved'
  output.line(`jobs     ${suspendedCount} suspended, ${leftMs === Infinity ? 'to resume after the pause' : moving}`)
}
