export * from './permits.ts'
