import { RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { indexesOf, parseElementId, submittedIdOf } from '../../protocol/index.ts'
import { fetchItems, itemLabels, showJob } from '../../client/index.ts'

/** The options that say how the output of an array's elements is told apart. */
export interface SweepOptions {
  readonly label?: true
  readonly tag?: true
  readonly keepOrder?: true
}

/** What `--tag` and `--keep-order` need to know about an array. */
export interface SweepOutput {
  /** Returns an element's item, or else its number. Without an argument, that of the one element that was asked for. */
  readonly tagOf?: ((element?: number) => string) | undefined
  /** The elements, in ascending order. */
  readonly order?: Uint32Array | undefined
}

/** Throws `USAGE` if the options contradict each other or the job. */
export function checkSweepOptions({ label, tag, keepOrder }: SweepOptions, isArray: boolean): void {
  if (tag && label) throw new RoostError('USAGE', '--tag cannot be combined with --label')
  if ((tag || keepOrder) && !isArray)
    throw new RoostError('USAGE', `${tag ? '--tag' : '--keep-order'} needs an array, but this is a single job`, {
      hint: 'make one with --each or --array; to tell the units of one job apart, use --label',
    })
}

/** Looks up what the options need for an array, or for one of its elements. */
export async function sweepOutputOf(context: CommandContext, id: string, options: SweepOptions): Promise<SweepOutput> {
  if (!options.tag && !options.keepOrder) return {}
  const only = parseElementId(id)?.element
  const job = await showJob(context, submittedIdOf(id))
  checkSweepOptions(options, job.array !== undefined)
  const { each, array } = job.description ?? {}
  const items = options.tag && each ? await fetchItems(context, { id: job.id, job }) : undefined
  const tags = items && itemLabels(items, each, Infinity)
  return {
    tagOf: options.tag && ((element = only!) => tags?.[element - 1] ?? String(element)),
    order: options.keepOrder && array && only === undefined ? indexesOf(array) : undefined,
  }
}
