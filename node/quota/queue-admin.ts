import {
  isVoName,
  Mutex,
  parseUserExpression,
  requireQueue,
  resolveAccessList,
  RoostError,
  type NamedQueue,
  type QueueSettings,
} from '../../overlay/index.ts'
import type { QueueChange, QueueSurface } from '../api/index.ts'
import type { Vo } from '../vo/index.ts'

const QUEUES_COUNT_MAX = 100
const RESOURCES = [
  ['TimeMs', 'time'],
  ['Cores', 'cores'],
  ['MemoryBytes', 'memory'],
  ['Gpus', 'gpus'],
] as const

/** Implements the `/vo/queues` routes. */
export class QueueAdmin implements QueueSurface {
  readonly #vo: Vo
  readonly #mutex = new Mutex()

  constructor(vo: Vo) {
    this.#vo = vo
  }

  list(): NamedQueue[] {
    return this.#vo.roster.view.queues
  }

  create(name: string, settings: QueueChange): Promise<NamedQueue> {
    return this.#mutex.run(async () => {
      if (!isVoName(name) || name === 'roost')
        throw new RoostError('USAGE', `"${name}" cannot be the name of a queue`, {
          hint: 'use letters, digits, `.`, `_` and `-`; `roost` stands for jobs without a queue',
        })
      if (this.list().some((queue) => queue.name === name))
        throw new RoostError('CONFLICT', `queue ${name} already exists`, {
          hint: `change it with \`roost vo queue set ${name}\``,
        })
      if (this.list().length >= QUEUES_COUNT_MAX)
        throw new RoostError('CONFLICT', `a grid can have at most ${QUEUES_COUNT_MAX} queues`, {
          hint: 'remove one with `roost vo queue rm NAME`',
        })
      return this.#store({ name }, settings)
    })
  }

  change(name: string, settings: QueueChange): Promise<NamedQueue> {
    return this.#mutex.run(async () => {
      if (Object.keys(settings).length === 0)
        throw new RoostError('USAGE', 'nothing to change', { hint: 'see `roost vo queue set --help`' })
      return this.#store(requireQueue(this.list(), name), settings)
    })
  }

  remove(name: string): Promise<NamedQueue> {
    return this.#mutex.run(async () => {
      const queue = requireQueue(this.list(), name)
      await this.#vo.admin.set({ type: 'queue', queue: name })
      return queue
    })
  }

  async #store({ name, ...before }: NamedQueue, change: QueueChange): Promise<NamedQueue> {
    const { admin, members, roster } = this.#vo
    const merged = { ...before, ...change }
    if (change.allow)
      merged.allow = await resolveAccessList(
        change.allow,
        [...roster.view.groups.keys()],
        (one) => members.resolveCurrent(one).id,
      )
    const settings: QueueSettings = Object.fromEntries(Object.entries(merged).filter(([, value]) => value !== null))
    for (const text of [settings.where, settings.rank]) if (text !== undefined) parseUserExpression(text)
    for (const [key, flag] of RESOURCES)
      if ((settings[`default${key}`] ?? 0) > (settings[`max${key}`] ?? Infinity))
        throw new RoostError('USAGE', `the default ${flag} of queue ${name} would exceed its maximum`, {
          hint: `lower --default-${flag} or raise --max-${flag}`,
        })
    await admin.set({ type: 'queue', queue: name, settings })
    return { name, ...settings }
  }
}
