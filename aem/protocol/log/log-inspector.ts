import { splitGroupId, type Crypto, type GroupInspector, type PeerId } from '../../../overlay/index.ts'
import { countText } from '../base/index.ts'
import { viewOf } from '../model/index.ts'
import { logGroupNameOf } from './group.ts'
import { unfinishedCountOf } from './orphaned-log.ts'
import { ReplicatedJobLog } from './replicated-log.ts'

/** Reads job logs for `roost recover` and `roost node rm`. It needs no quorum. A log belongs to the owners of its origin. */
export function jobLogInspector(
  crypto: Pick<Crypto, 'hash'>,
  ownersOf: (node: PeerId) => readonly string[],
): GroupInspector<ReplicatedJobLog> {
  const ownersOfLog = ({ head }: ReplicatedJobLog): readonly string[] => (head ? ownersOf(head.mandate.home) : [])
  return {
    title: (name, nodes) => `job log of ${[...nodes].find(([id]) => logGroupNameOf(id, crypto) === name)?.[1] ?? name}`,
    blank: () => new ReplicatedJobLog(),
    async describe(jobLog, { leaving }) {
      const unfinishedCount = unfinishedCountOf(jobLog)
      return {
        summary: `${countText(jobLog.jobs().length, 'job')}, ${unfinishedCount} unfinished`,
        losses: [],
        warnings: unfinishedCount > 0 && leaving === undefined ? ['unfinished jobs may run again'] : [],
        owner: ownersOfLog(jobLog)[0],
      }
    },
    mayRebuild(jobLog, { owner, successor }) {
      const owners = ownersOfLog(jobLog)
      // Any member can create a group with this name, and make their own machine its origin.
      const isGenuine = jobLog.head && logGroupNameOf(jobLog.head.mandate.home, crypto) === splitGroupId(successor).name
      return isGenuine && owners.length > 0 ? owners.includes(owner) : undefined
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
