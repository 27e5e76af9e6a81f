import { existsSync } from 'node:fs'

/** A program that still runs after this time is taken to be the browser itself, and is left running. */
const LAUNCH_MS = 3_000

type Environment = Readonly<NodeJS.ProcessEnv>
type CommandLine = readonly string[]

/** Returns the commands to try in turn. `BROWSER` lists them with colons, and `%s` in one stands for the link. */
export function browserCommands(env: Environment, platform: NodeJS.Platform): CommandLine[] {
  const chosen = (env['BROWSER'] ?? '').split(':').filter((text) => text.trim() !== '')
  if (chosen.length > 0) return chosen.map((text) => (existsSync(text) ? [text] : text.trim().split(/\s+/)))
  if (env['SSH_CONNECTION']) return []
  if (platform === 'darwin') return [['open']]
  if (env['WSL_DISTRO_NAME']) return [['wslview'], ['xdg-open']]
  // Without a display, xdg-open would start a text browser.
  return env['DISPLAY'] || env['WAYLAND_DISPLAY'] ? [['xdg-open'], ['x-www-browser']] : []
}

/** Opens a URL with the first command that works, and returns whether one did. */
export async function openBrowser(commands: readonly CommandLine[], url: string, env: Environment): Promise<boolean> {
  const { spawn } = await import('node:child_process')
  for (const [program = '', ...words] of commands) {
    const args = words.some((word) => word.includes('%s')) ? words : [...words, '%s']
    const child = spawn(
      program,
      args.map((word) => word.replace(/(['"]?)%s\1/g, () => url)),
      { env, detached: true, stdio: 'ignore' },
    )
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const timer = setTimeout(resolve, LAUNCH_MS, true)
    child
      .on('error', () => resolve(false))
      .on('exit', (status) => resolve(status === 0))
      .unref()
    if (await promise.finally(() => clearTimeout(timer))) return true
  }
  return false
}

/** Returns an HTML page that leads to a link. */
export function redirectPage(link: string, label: string): string {
  const target = link.replace(/[&"<]/g, (char) => `&#${char.charCodeAt(0)};`)
  const head = `<!doctype html><title>roost</title><meta http-equiv="refresh" content="0;url=${target}">`
  return `${head}<a href="${target}">${label}</a>\n`
}
