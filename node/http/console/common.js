// Everything that pages are built from.
export * from './api.js'
export * from './change.js'
export * from './chart.js'
export * from './format.js'
export * from './html.js'
export * from './parts.js'
export * from './units.js'
export * from './view.js'
