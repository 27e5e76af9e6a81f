import { join } from 'node:path'
import type { Log } from '../../overlay/contract/index.ts'
import { SOCKET_NAME } from '../data/index.ts'
import type { BuiltInPlugins } from '../host/index.ts'
import type { Surface } from '../api/index.ts'
import type { DaemonOptions } from './options.ts'

interface Dependencies {
  readonly options: DaemonOptions
  readonly node: string
  readonly isClient: boolean
  readonly fingerprint: string
  readonly builtInPlugins: BuiltInPlugins
  readonly log: Log
}

/** Hosts the plain API for the daemon's user, in front of `surface`. Its code is loaded on the first request. */
export function plainSurface(surface: Surface, dependencies: Dependencies): Surface {
  let loaded: Promise<Surface> | undefined
  return async (...call) => (await (loaded ??= load(surface, dependencies)))(...call)
}

async function load(
  surface: Surface,
  { options, node, isClient, fingerprint, builtInPlugins, log }: Dependencies,
): Promise<Surface> {
  const [{ FileProcess, PlainApi }, { socketFetch }] = await Promise.all([
    import('../api/v1/index.ts'),
    import('../client/index.ts'),
  ])
  const api = await PlainApi.load(builtInPlugins, log)
  const files = new FileProcess(options)
  const fetch = socketFetch(join(options.dataDir, SOCKET_NAME), {
    signal: new AbortController().signal,
    unreachableHint: 'start it: `roost up`',
  })
  return (request, caller, chunks) =>
    api.handle(request, {
      connection: {
        fetch,
        node,
        submitNode: isClient ? undefined : node,
        fingerprint,
        userDir: options.userDir,
        resume: options.resume,
        hasMember: caller.member !== undefined,
      },
      scopes: caller.scopes,
      forward: (signed) => surface(signed, caller, signed === request ? chunks : undefined),
      offload: (body) => {
        const { pathname, search } = new URL(request.url)
        return files.post(pathname + search, body, request.signal)
      },
    })
}
