# Prints the C program of a manual page that subscribes as a member of a group.
/^```/ {
    if (inside && block ~ /cairn_consumer_subscribe/) printf "%s", block
    inside = $0 == "```c"
    block = ""
    next
}
{ block = block $0 "\n" }
