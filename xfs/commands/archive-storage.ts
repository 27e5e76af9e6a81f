import { setTimeout as sleep } from 'node:timers/promises'
import { ProgressLine, sizeText } from '../../lib/terminal/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { asRoostError, backoffMs, errorFromRecord, resolveNode, RoostError } from '../../overlay/index.ts'
import type { Recalls, TransferReport } from '../service/index.ts'
import { expand } from './expand.ts'
import { countText } from './format.ts'
import { GridFiles, OUTAGES } from './grid-files.ts'
import { textOf } from './grid-path.ts'
import { listNodes, loadNodeNames } from './node-names.ts'

const POLL = { firstMs: 20, lastMs: 2_000 } as const

export interface ArchiveOptions {
  readonly to?: string
  readonly free?: true
  readonly detach?: true
}

type Started = Recalls['transfers'][number]

/** Implements `roost fs archive`. */
export async function archive(
  context: CommandContext,
  paths: readonly string[],
  { to, free, detach }: ArchiveOptions,
): Promise<void> {
  const [, machine, name] = /^(?:(.*):)?(.*)$/s.exec(to ?? '')!
  const node = machine ? resolveNode(machine, await listNodes(context)).id : await context.node()
  // The archive's machine reads the files, so the signature is for it. It does not get the key of an encrypted volume.
  const keys = { ...context.keys, get: async () => undefined }
  const there = new GridFiles({ fetch: context.fetch, sign: context.sign, node: async () => node, keys })
  const started: Started[] = []
  for (const { volume, path } of await expand(new GridFiles(context), paths)) {
    const request = { path, frees: free === true, ...(name && { archive: name }) }
    const transfer = await there.send<TransferReport>(
      volume,
      'POST',
      `/volumes/${volume}/archive?node=${node}`,
      request,
    )
    started.push({ ...transfer, node })
  }
  if (detach) return printStarted(context, started)
  const ended = await waitForAll(context, started)
  const freed = free ? `, and freed ${countText(sumOf(ended, 'freedCount'), 'file')}` : ''
  report(context, ended, `archived ${amountText(ended)}${freed}`)
}

/** Implements `roost fs recall`. */
export async function recall(
  context: CommandContext,
  paths: readonly string[],
  { detach }: { readonly detach?: true },
): Promise<void> {
  const grid = new GridFiles(context)
  const started = new Map<string, Started>()
  const errors: RoostError[] = []
  for (const location of await expand(grid, paths)) {
    const { volume, path } = location
    const recalls = await grid.send<Recalls>(volume, 'POST', `/volumes/${volume}/recall`, { path })
    for (const transfer of recalls.transfers) started.set(`${transfer.node}/${transfer.id}`, transfer)
    errors.push(...recalls.errors.map(errorFromRecord))
    if (recalls.closedCount > 0)
      errors.push(
        new RoostError('EACCES', `you may not read ${recalls.closedCount} of the entries in ${textOf(location)}`),
      )
  }
  if (detach) {
    await printStarted(context, [...started.values()])
    return throwAll(context, errors)
  }
  const ended = await waitForAll(context, [...started.values()])
  report(context, ended, `recalled ${amountText(ended)}`, errors)
}

/** Waits for transfers to end. It outlasts restarts of the daemons, and Ctrl-C leaves the transfers running. */
async function waitForAll(context: CommandContext, started: readonly Started[]): Promise<Started[]> {
  const { output, signal } = context
  const [grid, transfers] = [new GridFiles(context), [...started]]
  using line = new ProgressLine(output)
  let notice: string | undefined
  try {
    for (const [at, { id, node }] of started.entries())
      for (let retry = 0; ['waiting', 'running'].includes(transfers[at]!.state); retry++) {
        await sleep(backoffMs(retry, POLL.firstMs, POLL.lastMs), undefined, { signal })
        const before = notice
        try {
          transfers[at] = { ...(await grid.get<TransferReport>(`/archive-transfers/${id}?node=${node}`)), node }
          notice = transfers[at].again
        } catch (thrown) {
          if (!OUTAGES.has(asRoostError(thrown).code)) throw thrown
          notice = asRoostError(thrown).message
        }
        if (notice !== undefined && notice !== before) output.progress(`still waiting: ${notice}`)
        line.update(() => `${amountText(transfers)} so far`)
      }
  } finally {
    if (signal.aborted)
      output.progress("this goes on in the background; see `roost fs transfers` on the archive's machine")
  }
  return transfers
}

async function printStarted(context: CommandContext, transfers: readonly Started[]): Promise<void> {
  const nodeName = await loadNodeNames(context)
  context.output.document({ transfers })
  for (const { id, node } of transfers) context.output.line(`${id} on ${nodeName(node)}`)
  if (transfers.length > 0) context.output.progress('to wait for it, run the command again without --detach')
}

/** Prints the summary, and throws if anything was left undone. */
function report(
  context: CommandContext,
  ended: readonly Started[],
  summary: string,
  errors: readonly RoostError[] = [],
): void {
  const failures = ended
    .filter(({ state }) => state !== 'done')
    .map(({ id, error }) =>
      error ? errorFromRecord(error) : new RoostError('CANCELLED', `transfer ${id} was cancelled`),
    )
  context.output.line(summary)
  throwAll(context, [...errors, ...failures])
  context.output.document({ transfers: ended })
}

/** Throws the first error, and prints the others. */
function throwAll({ output }: CommandContext, [first, ...others]: readonly RoostError[]): void {
  for (const { message } of others) output.progress(message, 'warning')
  if (first) throw first
}

function amountText(transfers: readonly Started[]): string {
  return `${countText(sumOf(transfers, 'filesCount'), 'file')} (${sizeText(sumOf(transfers, 'bytes'))})`
}

function sumOf(transfers: readonly Started[], field: 'filesCount' | 'bytes' | 'freedCount'): number {
  return transfers.reduce((sum, transfer) => sum + (transfer[field] ?? 0), 0)
}
