import { existsSync, fstatSync, realpathSync } from 'node:fs'
import { isAbsolute, relative, resolve } from 'node:path'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { isWithin } from '../data/disk/index.ts'
import { submittedIdOf } from '../protocol/index.ts'
import type { InputSource } from '../client/index.ts'
import { readHistory, writeHistory } from './history.ts'

/** Remembers where a job's files came from. Its description has only their names in the sandbox. */

type State = Pick<CommandContext, 'stateDir'>

export interface JobSources {
  /** The directory from which the job was submitted. */
  readonly directory: string
  /** The files, directories and patterns that were named. Paths in `directory` are relative to it, so that it can be renamed. */
  readonly inputs: readonly Pick<InputSource, 'name' | 'file' | 'isImplied'>[]
  readonly fresh?: boolean | undefined
  /** The files that took the command's own output. */
  readonly printedTo: readonly string[]
}

interface SubmittedFiles extends Pick<JobSources, 'directory' | 'fresh'> {
  readonly inputs: readonly InputSource[]
}

/** Describes the sources of a job that this process submits. */
export function sourcesFor({ directory, inputs, fresh }: SubmittedFiles): JobSources {
  const pathOf = (file: string): string =>
    isAbsolute(file) && !isWithin(file, directory) ? file : relative(directory, resolve(file))
  return {
    directory,
    inputs: inputs
      .filter(({ isItem, bytes }) => !isItem && bytes === undefined)
      .map(({ name, file, isImplied }) => ({ name, file: pathOf(file), ...(isImplied && { isImplied }) })),
    fresh,
    printedTo: redirectedFiles().map(pathOf),
  }
}

export function rememberSources(context: State, id: string, sources: JobSources): void {
  writeHistory(context, `${id}.sources`, sources)
}

/** Returns the sources of a job or an element, if it was submitted from this machine. */
export function sourcesOf(context: State, id: string): JobSources | undefined {
  return readHistory(context, `${submittedIdOf(id)}.sources`) as JobSources | undefined
}

/** Returns the current directory, unless it has been removed. */
export function workingDirectory(): string | undefined {
  try {
    return process.cwd()
  } catch {
    return undefined
  }
}

/** Lists the regular files behind this process's stdout and stderr, where the system names them. */
export function redirectedFiles(): string[] {
  return [1, 2].flatMap((fd) => {
    const link = `/proc/self/fd/${fd}`
    // A file that has been deleted has no name.
    return existsSync(link) && fstatSync(fd).isFile() && fstatSync(fd).nlink > 0 ? realpathSync.native(link) : []
  })
}
