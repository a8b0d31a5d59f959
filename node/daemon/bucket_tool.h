/* cairnd bucket: lists and verifies a backup without a cluster. */
#ifndef CAIRN_NODE_BUCKET_TOOL_H
#define CAIRN_NODE_BUCKET_TOOL_H

/* @argv begins with "bucket". Returns the exit status. */
int bucket_tool_main(int argc, char **argv);

#endif
