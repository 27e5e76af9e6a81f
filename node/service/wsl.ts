import { release } from 'node:os'

export const WSL_WARNING = {
  detail: 'by default, WSL stops soon after its last terminal closes, even while a service runs',
  hint: String.raw`in %UserProfile%\.wslconfig, set instanceIdleTimeout=-1 under [general] and vmIdleTimeout=-1 under [wsl2]; start WSL when Windows starts`,
} as const

/** Returns whether this is the Windows Subsystem for Linux. sudo drops the variable, and a custom kernel has any name. */
export function isWsl(env: Readonly<Record<string, string | undefined>>): boolean {
  return Boolean(env['WSL_DISTRO_NAME']) || /microsoft/i.test(release())
}
