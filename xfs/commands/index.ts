import type { CommandContext, ConsoleAction, PlainRoutes, PluginCheck } from '../../overlay/contract/index.ts'

export { createFileClient, type FileBytes } from './client-api.ts'
export type { CopyReply } from './plain-routes.ts'
export { commands } from './definitions/index.ts'

export async function loadConsoleActions(): Promise<Readonly<Record<string, ConsoleAction>>> {
  return (await import('./console-actions.ts')).consoleActions
}

export async function loadPlainRoutes(): Promise<PlainRoutes> {
  return (await import('./plain-routes.ts')).plainRoutes()
}

export async function explainCheck(context: CommandContext, check: PluginCheck): Promise<string | undefined> {
  return (await import('./damaged-files.ts')).nameDamaged(context, check)
}

export async function trials(context: CommandContext): Promise<readonly PluginCheck[]> {
  const response = await context.fetch('http://roost/xfs/archives/test', { method: 'POST' })
  const { checks } = (await response.json()) as { readonly checks: readonly PluginCheck[] }
  return [...checks, ...(await (await import('./readers.ts')).closedFileChecks(context))]
}
