import type { ConsoleAction, PlainRoutes } from '../../overlay/contract/index.ts'

export { createFileClient, type FileBytes } from './client-api.ts'
export { commands } from './definitions/index.ts'

export async function loadConsoleActions(): Promise<Readonly<Record<string, ConsoleAction>>> {
  return (await import('./console-actions.ts')).consoleActions
}

export async function loadPlainRoutes(): Promise<PlainRoutes> {
  return (await import('./plain-routes.ts')).plainRoutes()
}
