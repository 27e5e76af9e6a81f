import type { MachineChange, MachineDetail, MachineSettings } from '../../../../node/api/index.ts'
import { api, useQuery, useSession } from '../../lib/index.ts'

/** The routes that change the machine that serves the page. They work even if its user is not a member. */
const LOCAL_ROUTES = {
  label: ['put', '/labels'],
  availability: ['put', '/node/availability'],
  drain: ['post', '/maintenance'],
  undrain: ['delete', '/maintenance'],
  offer: ['put', '/node/offer'],
  pause: ['post', '/node/pause'],
  resume: ['delete', '/node/pause'],
  evict: ['post', '/node/evictions'],
} as const

export interface Control {
  /** Absent while they load, or if the member cannot change the machine. */
  readonly settings: MachineSettings | undefined
  readonly refusal: string | undefined
  change(change: MachineChange): Promise<void>
}

export interface ChangeDialogProps extends Pick<Control, 'change'> {
  readonly name: string
  readonly settings: MachineSettings
  readonly onClose: () => void
}

/** Reads and changes a machine's settings: directly if it serves this page, and otherwise by signed requests. */
export function useControl({ id, refusal }: MachineDetail): Control {
  const session = useSession()
  const isLocal = session.isOwner && session.node.id === id
  const load = (): Promise<MachineSettings> =>
    isLocal ? api.get('/node/settings') : api.post(`/machines/${id}/inspect`, {})
  const { data, error } = useQuery(refusal ? undefined : `settings ${id}`, { load })
  const reason = refusal ?? (error && [error.message, error.hint].filter(Boolean).join('; '))
  return {
    settings: reason ? undefined : data,
    refusal: reason,
    async change(change) {
      const [method, path] = LOCAL_ROUTES[change.operation]
      if (isLocal) await api[method](path, 'request' in change ? change.request : undefined)
      else await api.post(`/machines/${id}/control`, { ...change, incarnation: (await load()).incarnation })
    },
  }
}
