import { setTimeout as sleep } from 'node:timers/promises'
import { errorFromRecord, RoostError } from '../../overlay/index.ts'
import type { CommandContext, Output } from '../../overlay/contract/index.ts'
import type { NewTransfer, TransferPlace, TransferReport } from '../service/index.ts'
import { sizeText, timeText, wholeText } from './format.ts'
import { GridFiles } from './grid-files.ts'
import { parseGridPath, textOf } from './grid-path.ts'
import { barText, ProgressLine } from './progress-line.ts'

/** How often a transfer is looked at that is waited for: small ones are over soon. */
const LOOK_MS = 20
const LOOK_MS_MAX = 500
/** How long a cancelled one is waited for after ctrl-c. */
const CANCEL_MS = 10_000

/** What `roost fs cp` takes: a path on the grid, or the address of a file elsewhere. */
export function placeOf(text: string): TransferPlace {
  // `file:` has no host, and is written with one slash, too (RFC 8089).
  if (/^([a-z]+:\/|file:)\//i.test(text)) return { url: text }
  const place = parseGridPath(text)
  if (place) return place
  throw new RoostError('USAGE', `${JSON.stringify(text)} is neither VOLUME:/PATH nor an address`, {
    hint: '`roost fs put` copies from this machine, `roost fs get` to it',
  })
}

/** The same, as what several things go into. */
export function asDirectory(place: TransferPlace): TransferPlace {
  if ('volume' in place) return { ...place, path: `${place.path.replace(/\/+$/, '')}/` }
  const [, path, query] = /^([^?#]*?)\/*([?#].*)?$/s.exec(place.url)!
  return { url: `${path}/${query ?? ''}` }
}

/** Has the daemon copy something, and does not wait for it. */
export async function startTransfer(grid: GridFiles, transfer: NewTransfer): Promise<TransferReport> {
  const volumes = [transfer.to, transfer.from].filter((place) => 'volume' in place)
  // The daemon then has the word of who asks for both.
  for (const place of volumes) await grid.find(place)
  const [volume] = volumes
  if (!volume)
    throw new RoostError('USAGE', 'neither of the two is on the grid', {
      hint: 'one end of a copy is VOLUME:/PATH; `roost fs ls` lists volumes',
    })
  return grid.send(volume.volume, 'POST', '/transfers', transfer)
}

/** Waits until it is over, and says how far it is where that takes long. Ctrl-c cancels it. */
export async function waitForTransfer(
  { output, signal, fetch }: CommandContext,
  grid: GridFiles,
  started: TransferReport,
): Promise<TransferReport> {
  const line = new ProgressLine(output)
  let transfer = started
  try {
    for (let waitMs = LOOK_MS; isUnderWay(transfer); waitMs = Math.min(2 * waitMs, LOOK_MS_MAX)) {
      await sleep(waitMs, undefined, { signal })
      const { again } = transfer
      transfer = await grid.ask(`/transfers/${transfer.id}`)
      line.say(() => howFar(transfer, line.tookMs))
      if (transfer.again !== again) output.progress(`it begins anew: ${transfer.again}`)
    }
  } catch (thrown) {
    if (signal.aborted) await fetch(urlOf(transfer.id), { method: 'DELETE', signal: AbortSignal.timeout(CANCEL_MS) })
    throw thrown
  } finally {
    line.end()
  }
  if (transfer.passed) output.progress(`passed by: ${passedText(transfer.passed)}`)
  if (transfer.state === 'done') return transfer
  throw transfer.error ? errorFromRecord(transfer.error) : new RoostError('CANCELLED', `${transfer.id} was cancelled`)
}

/** What is copied while nobody waits. */
export function sayStarted(output: Output, started: readonly TransferReport[]): void {
  output.document({ transfers: started })
  for (const { id } of started) output.line(id)
  if (started.length > 0) output.progress('`roost fs transfers` shows how far it is')
}

/** `roost fs transfers`: all that this daemon knows, or one of them, which can be cancelled. */
export async function transfers(
  context: CommandContext,
  id: string | undefined,
  { cancel }: { readonly cancel?: true },
): Promise<void> {
  const { output, fetch } = context
  if (id === undefined) {
    if (cancel) throw new RoostError('USAGE', 'say which transfer is to be cancelled')
    const found = await new GridFiles(context).ask<{ transfers: TransferReport[] }>('/transfers')
    output.document(found)
    output.table(found.transfers.map(rowOf), ['id', 'state', 'copied', 'from', 'to', 'since'])
    return
  }
  const transfer = (await (await fetch(urlOf(id), { method: cancel ? 'DELETE' : 'GET' })).json()) as TransferReport
  output.document(transfer)
  for (const [name, text] of Object.entries(detailsOf(transfer))) output.line(`${name.padEnd(9)} ${text}`)
}

function urlOf(id: string): string {
  return `http://roost/xfs/transfers/${encodeURIComponent(id)}`
}

function isUnderWay({ state }: TransferReport): boolean {
  return state === 'waiting' || state === 'running'
}

function howFar({ state, bytes, sizeBytes, filesCount }: TransferReport, tookMs: number): string {
  if (state === 'waiting') return 'others are copied first'
  if (sizeBytes !== undefined) return barText(bytes, sizeBytes, tookMs)
  return `${sizeText(bytes)} so far, ${wholeText(filesCount)}`
}

function rowOf({ id, state, bytes, sizeBytes, from, to, createdMs }: TransferReport) {
  const copied =
    sizeBytes === undefined || state === 'done' ? sizeText(bytes) : `${sizeText(bytes)} of ${sizeText(sizeBytes)}`
  return { id, state, copied, from: placeText(from), to: placeText(to), since: timeText(createdMs) }
}

function detailsOf(transfer: TransferReport): Record<string, string> {
  const { filesCount, startedMs, endedMs, passed, beginningsCount, again, error } = transfer
  const { id, state, copied, from, to, since } = rowOf(transfer)
  return {
    id,
    state,
    from,
    to,
    copied: `${copied}, ${wholeText(filesCount)}`,
    ...(passed && { 'passed by': passedText(passed) }),
    asked: since,
    ...(startedMs !== undefined && { started: timeText(startedMs) }),
    ...(endedMs !== undefined && { ended: timeText(endedMs) }),
    ...(again !== undefined && { anew: `begun ${beginningsCount} times, the last time after: ${again}` }),
    ...(error && { error: `${error.message} (${error.code})`, hint: error.hint }),
  }
}

function passedText({ count, firstPath }: NonNullable<TransferReport['passed']>): string {
  return count === 1
    ? `${firstPath}, a socket, a pipe or a device`
    : `${firstPath} and ${count - 1} more: sockets, pipes or devices`
}

function placeText(place: TransferPlace): string {
  return 'url' in place ? place.url : textOf(place)
}
