import { useMemo } from 'preact/hooks'
import { describePause } from '../../../../aem/protocol/index.ts'
import type { Job } from '../../../../aem/service/index.ts'
import { memberNames, type Attributes } from '../../../../overlay/index.ts'
import { useQuery } from '../../../lib/index.ts'

interface Named {
  readonly id: string
  readonly name: string
}

export interface Names {
  readonly members: readonly Named[]
  readonly member: (id: string) => string
  readonly node: (id: string) => string
  /** Replaces the ids of members and nodes in a message. */
  readonly inText: (text: string) => string
  /** Explains that a running job is suspended for the owner of one of its machines, if it is. */
  readonly pauseOf: (job: Job) => string | undefined
}

const REFRESH = { everyMs: 10_000 }

/** Returns the names of members and machines. An unknown one is shown by its short id. */
export function useNames(): Names {
  const members = useQuery<{ members: Named[] }>('/members', REFRESH).data?.members
  const nodes = useQuery<{ nodes: (Named & { attributes: Attributes })[] }>('/nodes', REFRESH).data?.nodes
  return useMemo(() => {
    const [people, machines] = [memberNames(members ?? []), memberNames(nodes ?? [])]
    return {
      members: members ?? [],
      member: (id) => people.short(id),
      node: (id) => machines.short(id),
      pauseOf: (job) => describePause(job, (id) => nodes?.find((node) => node.id === id)),
      inText: (text) => machines.inText(people.inText(text)),
    }
  }, [members, nodes])
}
