/* `cairnd fsck DIR`: checks and explains the data directory of a node that does not run. It writes nothing. */
#ifndef CAIRN_NODE_FSCK_H
#define CAIRN_NODE_FSCK_H

/* @argv are the words after "fsck". Returns the exit status. */
int fsck_main(int argc, char **argv);

#endif
