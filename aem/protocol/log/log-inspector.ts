import type { Crypto, GroupInspector } from '../../../overlay/index.ts'
import { countText } from '../base/index.ts'
import { viewOf } from '../model/index.ts'
import { logGroupNameOf } from './group.ts'
import { unfinishedCountOf } from './orphaned-log.ts'
import { ReplicatedJobLog } from './replicated-log.ts'

/** Reads job logs for `roost recover` and `roost node rm`. It needs no quorum. */
export function jobLogInspector(crypto: Pick<Crypto, 'hash'>): GroupInspector<ReplicatedJobLog> {
  return {
    title: (name, nodes) => `job log of ${[...nodes].find(([id]) => logGroupNameOf(id, crypto) === name)?.[1] ?? name}`,
    blank: () => new ReplicatedJobLog(),
    async describe(jobLog, { leaving }) {
      const unfinishedCount = unfinishedCountOf(jobLog)
      return {
        summary: `${countText(jobLog.jobs().length, 'job')}, ${unfinishedCount} unfinished`,
        losses: [],
        warnings: unfinishedCount > 0 && leaving === undefined ? ['unfinished jobs may run again'] : [],
      }
    },
    *files(jobLog) {
      for (const id of jobLog.jobs()) {
        const view = viewOf(jobLog.log(id, 1))
        if (!view) continue
        const {
          owner,
          state,
          submittedAtMs,
          description: { name, run },
        } = view
        yield {
          path: [`${id}.json`],
          read: () => [`${JSON.stringify({ id, name, owner, state, submittedAtMs, run }, undefined, 2)}\n`],
        }
      }
    },
  }
}
