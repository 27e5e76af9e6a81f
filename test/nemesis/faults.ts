import { availableParallelism } from 'node:os'
import type { Route } from '../support/namespaces.ts'
import type { Grid } from './grid.ts'
import { VOLUME, type Member } from './member.ts'
import { insist } from './patience.ts'
import type { FaultName } from './plan.ts'

type Cure = () => unknown

interface Fault {
  /** Whether the other machines of a settled grid must go on serving, unless the victim is their server. */
  readonly isTolerated: boolean
  inject(victim: Member, grid: Grid, seconds: number): Cure | Promise<Cure>
}

const FLAP_MS = 4_000
const BUSY_LOOPS_PER_CORE = 3

export const FAULTS: Readonly<Record<FaultName, Fault>> = {
  kill: {
    isTolerated: true,
    inject(victim) {
      victim.signal('SIGKILL')
      return () => victim.start()
    },
  },
  pause: {
    isTolerated: true,
    inject(victim) {
      victim.signal('SIGSTOP')
      return () => victim.signal('SIGCONT')
    },
  },
  down: {
    isTolerated: true,
    async inject(victim) {
      await victim.stop()
      return () => victim.start()
    },
  },
  'broken-files': brokenPlugin({ xfs: { store: 'lots' } }),
  'broken-jobs': brokenPlugin({ aem: { keep: 'long' } }),
  isolate: { isTolerated: true, inject: isolate },
  deaf: { isTolerated: true, inject: (victim, grid) => grid.cut(routesFrom(victim, grid).map(reverse)) },
  mute: { isTolerated: true, inject: (victim, grid) => grid.cut(routesFrom(victim, grid)) },
  link: {
    isTolerated: false,
    inject(victim, grid) {
      const { members } = grid
      const route: Route = [victim.host, members[(members.indexOf(victim) + 1) % members.length]!.host]
      return grid.cut([route, reverse(route)])
    },
  },
  flap: {
    isTolerated: false,
    inject(victim, grid) {
      let cure: Cure | undefined = isolate(victim, grid)
      const timer = setInterval(() => {
        cure?.()
        cure = cure ? undefined : isolate(victim, grid)
      }, FLAP_MS).unref()
      return () => {
        clearInterval(timer)
        cure?.()
      }
    },
  },
  /** The shared volume reaches its quota. */
  full: {
    isTolerated: false,
    async inject(_victim, grid) {
      grid.wasFull = true
      const limit = (quotaBytes: number) =>
        insist(() => grid.admin.call('PATCH', `/xfs/volumes/${VOLUME}`, { quotaBytes }))
      await limit(1)
      return () => limit(0)
    },
  },
  load: {
    isTolerated: true,
    inject(victim, _grid, seconds) {
      // Linux shares the processors among sessions, and each daemon has its own.
      const loop = `setsid timeout ${seconds} sh -c 'while :; do :; done' &\n`
      const ended = victim.trySh(`${loop.repeat(BUSY_LOOPS_PER_CORE * availableParallelism())}wait`)
      return () => ended
    },
  },
}

function brokenPlugin(typo: object): Fault {
  return {
    isTolerated: true,
    async inject(victim) {
      await victim.stop()
      await victim.start({ typo })
      return async () => {
        await victim.stop()
        await victim.start()
      }
    },
  }
}

function isolate(victim: Member, grid: Grid): Cure {
  return grid.cut(routesFrom(victim, grid).flatMap((route) => [route, reverse(route)]))
}

function routesFrom(victim: Member, grid: Grid): Route[] {
  return grid.othersThan(victim).map(({ host }) => [victim.host, host])
}

function reverse([from, to]: Route): Route {
  return [to, from]
}
