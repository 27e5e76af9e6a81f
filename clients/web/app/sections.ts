import type { FunctionComponent } from 'preact'
import type { IconName } from '../ui/index.ts'

export interface Section {
  /** The first segment of the section's URLs. */
  readonly path: string
  readonly label: string
  readonly icon: IconName
  readonly load: () => Promise<{ Main: FunctionComponent }>
}

export const SECTIONS: readonly Section[] = [
  { path: '', label: 'Overview', icon: 'overview', load: () => import('../pages/overview/index.tsx') },
  { path: 'machines', label: 'Machines', icon: 'machine', load: () => import('../pages/machines/index.tsx') },
  { path: 'jobs', label: 'Jobs', icon: 'jobs', load: () => import('../pages/jobs/index.tsx') },
  { path: 'files', label: 'Files', icon: 'folder', load: () => import('../pages/files/index.tsx') },
  { path: 'alerts', label: 'Alerts', icon: 'bell', load: () => import('../pages/alerts/index.tsx') },
  { path: 'fleet', label: 'Fleet', icon: 'settings', load: () => import('../pages/rollouts/index.tsx') },
  { path: 'people', label: 'People', icon: 'people', load: () => import('../pages/people/index.tsx') },
  { path: 'sql', label: 'SQL', icon: 'database', load: () => import('../pages/sql/index.tsx') },
]

export function findSection(path: string): Section | undefined {
  return SECTIONS.find((section) => section.path === path)
}
