import { setMaxListeners } from 'node:events'
import { existsSync } from 'node:fs'
import type { Host, RunningPlugin } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { enrollmentPathOf } from './agent/index.ts'
import type { Fleet, RunningPart } from './part.ts'
import { PARTS, type RunningParts } from './parts.ts'
import { fleetRoutes } from './routes.ts'

/** Starts the plugin. Unless the machine is enrolled, each part is loaded by the first request for it. */
export async function startFleet(host: Host): Promise<RunningPlugin> {
  if (typeof (host.config['reboot'] ?? '') !== 'string')
    throw new RoostError('CONFIG_MALFORMED', 'plugins.fleet.reboot must be a shell command')
  const stopping = new AbortController()
  setMaxListeners(0, stopping.signal)
  const names = Object.keys(PARTS) as (keyof RunningParts)[]
  const loading = new Map<string, Promise<RunningPart>>()
  const running: RunningPart[] = []
  const load = async (name: keyof RunningParts): Promise<RunningPart> => {
    const part: RunningPart = await PARTS[name].load(fleet)
    running.push(part)
    return part
  }
  const fleet: Fleet = {
    host,
    signal: stopping.signal,
    part<Name extends keyof RunningParts>(name: Name) {
      if (!loading.has(name)) loading.set(name, load(name))
      return loading.get(name) as Promise<RunningParts[Name]>
    },
    async announceEnrollment(isEnrolled) {
      for (const name of names) {
        const part: RunningPart = await fleet.part(name)
        await part.onEnrollment?.(isEnrolled)
      }
    },
  }
  for (const name of names) await PARTS[name].boot?.(fleet)
  if (existsSync(enrollmentPathOf(host)))
    await fleet.announceEnrollment((await fleet.part('agent')).enrollment() !== undefined)
  return {
    routes: fleetRoutes(fleet),
    checks: () => running.flatMap((part) => part.checks?.() ?? []),
    async stop() {
      stopping.abort()
      await Promise.allSettled(loading.values())
      await Promise.all(running.map((part) => part.stop?.()))
    },
  }
}
