import type { MachineSigns } from '../../../overlay/discovery/index.ts'

/** How a machine is really used. Its daemon sees only its signs. */
export type Role = 'server' | 'desktop' | 'laptop'

interface RoleModel {
  readonly cores: number
  /** The share of time for which it is up. */
  readonly upShare: number
  /** What most such machines show at their first start. */
  readonly usualSigns: MachineSigns
  /** Signs that lead to a wrong guess. */
  readonly misleadingSigns: MachineSigns
}

const DAY_MS = 86_400_000

export const ROLES: Readonly<Record<Role, RoleModel>> = {
  server: {
    cores: 8,
    upShare: 1,
    usualSigns: { chassis: 'server' },
    misleadingSigns: { chassis: 'desktop', hasDesktop: true },
  },
  desktop: {
    cores: 4,
    upShare: 0.375,
    usualSigns: { chassis: 'desktop', hasDesktop: true },
    misleadingSigns: { chassis: 'desktop' },
  },
  laptop: {
    cores: 2,
    upShare: 0.2,
    usualSigns: { chassis: 'portable', hasBattery: true, hasDesktop: true },
    // A virtual machine sees no battery, and its uptime continues through its host's suspends.
    misleadingSigns: { uptimeMs: 4 * DAY_MS },
  },
}

interface Shape {
  /** The roles of the first machines. Further machines repeat them. */
  readonly roles: readonly Role[]
  /** The default of `--nodes`. */
  readonly nodesCount: number
}

/** The values of `--shape`. */
export const LAB_SHAPES = {
  mixed: { roles: ['server', 'desktop', 'desktop', 'laptop'], nodesCount: 8 },
  'laptop-server': { roles: ['server', 'laptop'], nodesCount: 2 },
  desktops: { roles: ['desktop'], nodesCount: 3 },
  servers: { roles: ['server'], nodesCount: 3 },
} as const satisfies Record<string, Shape>

export type LabShape = keyof typeof LAB_SHAPES

export const LAB_SHAPE_NAMES = Object.keys(LAB_SHAPES) as readonly LabShape[]
