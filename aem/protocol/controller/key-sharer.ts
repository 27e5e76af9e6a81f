import type { ControlledJob } from '../log/index.ts'
import { isFinal } from '../model/index.ts'
import { retryForever, type JobContext, type Keyring, type Leadership } from '../ports/index.ts'

/** How soon a change of replicas is noticed, and how soon a key that no node could give is asked for again. */
const LOOK_MS = 2_000
const RETRY_MS = 60_000
/** How many jobs are examined without a pause for other work. */
const BATCH_COUNT = 100

/**
 * Gives the keys of unfinished jobs to the replicas that join their log, for as long as the leadership lasts. Otherwise a
 * job could outlive all the nodes that had its key when it was submitted.
 */
export async function keepKeysShared(
  context: JobContext,
  leadership: Leadership,
  { keys, jobs }: { readonly keys: Keyring; readonly jobs: () => Iterable<ControlledJob> },
): Promise<never> {
  const { runtime } = context
  let shared = { replicas: '', untilMs: Infinity }
  for (;;) {
    await context.sleep(LOOK_MS)
    const { replicas = [] } = leadership
    if (replicas.join() === shared.replicas && runtime.nowMs < shared.untilMs) continue
    shared = { replicas: replicas.join(), untilMs: Infinity }
    const sealed = [...jobs()].filter(({ view }) => view.wraps && !isFinal(view.state))
    for (const [index, job] of sealed.entries()) {
      if (index % BATCH_COUNT === 0) await context.sleep(1)
      const { wraps, isComplete } = await keys.extend(job.keyed, job.view, replicas)
      if (!isComplete) shared.untilMs = runtime.nowMs + RETRY_MS
      if (wraps)
        await retryForever(context, job.id, () =>
          job.append((view) => (isFinal(view.state) ? undefined : { type: 'key-shared', wraps })),
        )
    }
  }
}
