/**
 * The network of other members' jobs. A `private` one reaches other machines, but not this one. `internet` also closes the
 * LAN and VPN.
 */
export type JobNetwork = (typeof JOB_NETWORKS)[number]
export const JOB_NETWORKS = ['private', 'internet', 'host', 'none'] as const

/** How a node isolates other members' jobs: the reply of `/aem/isolation`. */
export interface IsolationReport {
  readonly state: 'on' | 'off' | 'unavailable'
  readonly detail: string
  /** What to do about a risk or fault. Absent if there is none. */
  readonly hint?: string
  readonly network: JobNetwork
  readonly paths: { readonly path: string; readonly isWritable: boolean; readonly problem?: string }[]
  readonly ports: number[]
  /** The ranges on other machines that are open whatever `network` says, each as `ADDRESS[/BITS][:PORT]`. */
  readonly addresses?: string[]
  /** The proxies that jobs are told to use. Absent unless the owner passes them on. */
  readonly proxy?: { readonly urls: string[]; readonly problem?: string }
  readonly accounts: {
    readonly member: string
    readonly name: string
    readonly account: string
    readonly problem?: string
  }[]
}

export type IsolationChange =
  | {
      readonly type: 'set'
      readonly enabled?: boolean | undefined
      readonly network?: JobNetwork | undefined
      /** A proxy's URL, or whether to pass on the proxy settings of the daemon's environment. */
      readonly proxy?: boolean | string | undefined
    }
  | { readonly type: 'address'; readonly address: string; readonly isShared: boolean }
  | { readonly type: 'path'; readonly path: string; readonly access: 'read' | 'write' | 'none' }
  | { readonly type: 'port'; readonly port: number; readonly isShared: boolean }
  | { readonly type: 'account'; readonly member: string; readonly account: string | null }
  | { readonly type: 'reset' }
