import { existsSync, readlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { MachineSigns } from '../../overlay/index.ts'
import { hasSystemBattery } from './battery.ts'
import { listNames, readText } from './kernel-files.ts'

/** The chassis types of SMBIOS, section 7.4.1. */
const CHASSIS_TYPES: readonly (readonly [NonNullable<MachineSigns['chassis']>, readonly number[]])[] = [
  ['portable', [8, 9, 10, 11, 14, 30, 31, 32]],
  ['desktop', [3, 4, 5, 6, 7, 15, 16, 24, 35]],
  ['server', [17, 23, 25, 28, 29]],
]
/** Files that a running display manager or X server creates. */
const DESKTOP_PATHS = ['run/gdm', 'run/gdm3', 'run/sddm', 'run/lightdm', 'tmp/.X11-unix/X0']
const CONTAINER_PATHS = ['.dockerenv', 'run/.containerenv', 'run/systemd/container']
/** The kernel gives the first namespace a fixed number. */
const HOST_PID_NAMESPACE = 'pid:[4026531836]'
/** A smaller lead of the boot clock over the monotonic clock is measurement noise. */
const SLEPT_MS_MIN = 2_000

/**
 * Reads the signs from which a Linux machine's availability is guessed. `root` stands for `/`, so an empty directory
 * shows none. `awakeMs` reads the monotonic clock, which starts at boot and stops during a suspend.
 */
export function readMachineSigns(
  root: string = process.env['ROOST_SIGNS_DIR'] || '/',
  awakeMs: () => number = () => (root === '/' ? Number(process.hrtime.bigint()) / 1e6 : Infinity),
): MachineSigns {
  const chassis = readChassis(root)
  // The boot clock is read first, so that a delay between the two readings cannot look like a suspend.
  const uptimeMs = 1_000 * (Number.parseFloat(readText(root, 'proc/uptime')) || 0)
  const sleptMs = uptimeMs - awakeMs()
  return {
    hasBattery: hasSystemBattery(join(root, 'sys/class/power_supply')),
    ...(chassis && { chassis }),
    hasDesktop: hasDesktop(root),
    hasSuspended: sleptMs >= SLEPT_MS_MIN || Number(readText(root, 'sys/power/suspend_stats/success')) > 0,
    uptimeMs,
    isContainer: isContainer(root),
  }
}

function readChassis(root: string): MachineSigns['chassis'] {
  // Hypervisors invent a chassis, which is often a desktop's.
  const isVirtual =
    /^flags\b.* hypervisor\b/m.test(readText(root, 'proc/cpuinfo')) ||
    /virtual/i.test(readText(root, 'sys/class/dmi/id/product_name'))
  const type = Number(readText(root, 'sys/class/dmi/id/chassis_type'))
  return isVirtual ? undefined : CHASSIS_TYPES.find(([, types]) => types.includes(type))?.[0]
}

function hasDesktop(root: string): boolean {
  const sessions = join(root, 'run/systemd/sessions')
  // logind keeps a FIFO beside each session, and reading that would block.
  const names = listNames(sessions).filter((name) => !name.includes('.'))
  if (names.some((name) => /^TYPE=(x11|wayland|mir)$/m.test(readText(sessions, name)))) return true
  if (DESKTOP_PATHS.some((path) => existsSync(join(root, path)))) return true
  // At boot, the daemon may start before the display manager.
  const unitAt = (name: string): string => basename(readLink(root, 'etc/systemd/system', name))
  return !['', 'null'].includes(unitAt('display-manager.service')) && unitAt('default.target') !== 'multi-user.target'
}

/** Counts WSL as a container, since it stops with its last terminal. */
function isContainer(root: string): boolean {
  return (
    CONTAINER_PATHS.some((path) => existsSync(join(root, path))) ||
    !['', HOST_PID_NAMESPACE].includes(readLink(root, 'proc/self/ns/pid')) ||
    /microsoft/i.test(readText(root, 'proc/sys/kernel/osrelease'))
  )
}

/** Returns a symbolic link's target, or an empty string if there is no such link. */
function readLink(...parts: string[]): string {
  try {
    return readlinkSync(join(...parts))
  } catch {
    return ''
  }
}
