import type { Draft, Origin } from './draft.ts'

/** Rejects a translated MPI job with several nodes. Each node would run `mpirun` and start all the processes. */
export function requireOneHost(draft: Draft, origin: Origin): void {
  const nodes = draft.get(['nodes'])
  if (typeof nodes === 'number' && nodes > 1)
    throw draft.unsupported(
      origin,
      `all processes must run on one host, but the job asks for ${nodes} hosts`,
      'ask for one host, or start `mpirun` yourself as described in docs/guides/jobs.md#multi-node-jobs',
    )
}
