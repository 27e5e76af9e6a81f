import type { FunctionComponent } from 'preact'
import type { IconName } from '../ui/index.ts'

export interface Section {
  /** The first segment of the section's URLs. */
  readonly path: string
  readonly label: string
  readonly icon: IconName
  readonly load: () => Promise<{ Main: FunctionComponent }>
}

/** The build replaces each call with an import of that folder of web/pages. */
declare function importPage(folder: string): ReturnType<Section['load']>

export const SECTIONS: readonly Section[] = [
  { path: '', label: 'Overview', icon: 'overview', load: () => importPage('overview') },
  { path: 'machines', label: 'Machines', icon: 'machine', load: () => importPage('machines') },
  { path: 'jobs', label: 'Jobs', icon: 'jobs', load: () => importPage('jobs') },
  { path: 'files', label: 'Files', icon: 'folder', load: () => importPage('files') },
  { path: 'people', label: 'People', icon: 'people', load: () => importPage('people') },
  { path: 'sql', label: 'SQL', icon: 'database', load: () => importPage('sql') },
]

export function findSection(path: string): Section | undefined {
  return SECTIONS.find((section) => section.path === path)
}
