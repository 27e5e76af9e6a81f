export { serveMount } from './serve.ts'
