import { resolve } from 'node:path'
import { quote } from '../../../description/index.ts'

/** The prefix of the host names that stand for jobs. */
export const HOST_PREFIX = 'roost-'

/** The variables that select a daemon and a user. An editor starts ssh without the shell's environment. */
const LOCATION_VARIABLES = [
  'ROOST_CONFIG_DIR',
  'ROOST_DATA',
  'ROOST_DEV_DIR',
  'XDG_CONFIG_HOME',
  'XDG_DATA_HOME',
  'XDG_STATE_HOME',
]

/** The global flags that select a daemon. */
export interface DaemonFlags {
  readonly data?: string
  readonly config?: string
  readonly context?: string
}

/** Returns an ssh_config(5) entry that reaches `host`, which may be a pattern, through this installation of roost. */
export function sshConfig(
  host: string,
  { data, config, context, unit }: DaemonFlags & { readonly unit?: number },
): string {
  const variables = LOCATION_VARIABLES.flatMap((name) => {
    const path = process.env[name]
    return path ? [`${name}=${resolve(path)}`] : []
  })
  if (process.env['ROOST_CONTEXT']) variables.push(`ROOST_CONTEXT=${process.env['ROOST_CONTEXT']}`)
  const words = [
    ...(variables.length > 0 ? ['env', ...variables] : []),
    ...process.argv.slice(0, 2),
    ...(data === undefined ? [] : ['--data', resolve(data)]),
    ...(config === undefined ? [] : ['--config', resolve(config)]),
    ...(context === undefined ? [] : ['--context', context]),
    'ssh',
    ...(unit === undefined ? [] : ['--unit', String(unit)]),
  ]
  return [
    `Host ${host}`,
    `  ProxyCommand ${words.map(quote).join(' ').replaceAll('%', '%%')} %h`,
    '  # ssh talks only to the local roost process, which authenticates both you and the node.',
    '  StrictHostKeyChecking no',
    '  UserKnownHostsFile /dev/null',
    '  LogLevel ERROR',
  ].join('\n')
}
