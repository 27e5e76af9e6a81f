export type { JournaledElement } from './journaled-element.ts'
export { Journals } from './journals.ts'
