/** The network of other members' jobs. A `private` one reaches other machines, but not this one. */
export type JobNetwork = 'private' | 'host' | 'none'

/** How a node isolates other members' jobs: the reply of `/aem/isolation`. */
export interface IsolationReport {
  readonly state: 'on' | 'off' | 'legacy' | 'unavailable'
  readonly detail: string
  /** What to do about a risk or fault. Absent if there is none. */
  readonly hint?: string
  readonly network: JobNetwork
  readonly paths: { readonly path: string; readonly isWritable: boolean; readonly problem?: string }[]
  readonly ports: number[]
  readonly accounts: {
    readonly member: string
    readonly name: string
    readonly account: string
    readonly problem?: string
  }[]
}

export type IsolationChange =
  | { readonly type: 'set'; readonly enabled?: boolean | undefined; readonly network?: JobNetwork | undefined }
  | { readonly type: 'path'; readonly path: string; readonly access: 'read' | 'write' | 'none' }
  | { readonly type: 'port'; readonly port: number; readonly isShared: boolean }
  | { readonly type: 'account'; readonly member: string; readonly account: string | null }
  | { readonly type: 'reset' }
