import java.io.*;
import java.util.*;
import java.util.function.*;
import java.util.stream.*;
import org.apache.kafka.coordinator.group.api.streams.assignor.*;
import org.apache.kafka.coordinator.group.streams.assignor.*;

/** Gives Kafka's assignor the situations that test_streams_groups prints, and compares its results with Cairn's. */
public class Assignors {
    static final int SUBTOPOLOGIES = 3, PARTITIONS = 12, TASKS = SUBTOPOLOGIES * PARTITIONS;

    record Topology(long[] partitions, long[] ends) implements TopologyDescriber {
        public List<String> subtopologies() { return List.of("0", "1", "2"); }
        public int maxNumInputPartitions(String id) { return (int) partitions[Integer.parseInt(id)]; }
        public boolean isStateful(String id) { return ends[Integer.parseInt(id) * PARTITIONS] > 0; }
    }

    record Member(long process, long active, long standby, long[] disk) {}

    /** Of some of the tasks: how many each process has per thread, the most of one thread, and the records to restore. */
    record Score(List<Double> loads, int busiest, long restored) {
        static Score of(List<Member> members, long[] ends, ToLongFunction<Member> tasks) {
            var loads = members.stream().collect(Collectors.groupingBy(
                Member::process, Collectors.averagingInt(m -> Long.bitCount(tasks.applyAsLong(m)))));
            return new Score(List.copyOf(loads.values()),
                members.stream().mapToInt(m -> Long.bitCount(tasks.applyAsLong(m))).max().orElse(0),
                members.stream().mapToLong(m -> each(tasks.applyAsLong(m)).mapToLong(i -> ends[i] - m.disk[i]).sum()).sum());
        }

        boolean isLessBalancedThan(Score other) {
            return Collections.min(loads) < Collections.min(other.loads) || busiest > other.busiest;
        }

        boolean isAsBalancedAs(Score other) { return loads.stream().sorted().toList().equals(other.loads.stream().sorted().toList()); }
    }

    static IntStream each(long bits) { return IntStream.range(0, TASKS).filter(i -> (bits >> i & 1) != 0); }

    static Map<String, Set<Integer>> tasks(long bits) {
        return each(bits).boxed().collect(Collectors.groupingBy(
            i -> "" + i / PARTITIONS, Collectors.mapping(i -> i % PARTITIONS, Collectors.toSet())));
    }

    static long bits(Map<String, Set<Integer>> tasks) {
        return IntStream.range(0, TASKS).filter(i -> tasks.getOrDefault("" + i / PARTITIONS, Set.of()).contains(i % PARTITIONS))
            .mapToLong(i -> 1L << i).sum();
    }

    static long[] read(Iterator<String> words, int n) {
        return LongStream.range(0, n).map(i -> Long.parseLong(words.next())).toArray();
    }

    /** For each kind of event: its count, and the records that Cairn and Kafka restore for active and for all tasks. */
    static final Map<String, long[]> TOTALS = new TreeMap<>();

    static void require(boolean holds, String problem) {
        if (!holds) {
            System.out.println(problem);
            System.exit(1);
        }
    }

    static void compare(String line) {
        Iterator<String> words = List.of(line.split(" ")).iterator();
        String event = words.next();
        var configs = AssignmentConfigsImpl.DEFAULT.withNumStandbyReplicas(Integer.parseInt(words.next()));
        Topology topology = new Topology(read(words, SUBTOPOLOGIES), read(words, TASKS));
        Map<String, MemberMetadataAndStateImpl> specs = new LinkedHashMap<>();
        List<Member> cairn = new ArrayList<>(), kafka = new ArrayList<>();
        while (words.hasNext()) {
            long[] head = read(words, 5), disk = read(words, TASKS);
            Map<String, Map<Integer, Long>> offsets = new HashMap<>();
            each(-1).filter(i -> disk[i] > 0).forEach(
                i -> offsets.computeIfAbsent("" + i / PARTITIONS, s -> new HashMap<>()).put(i % PARTITIONS, disk[i]));
            specs.put("" + cairn.size(), new MemberMetadataAndStateImpl(Optional.empty(), Optional.empty(), "" + head[0],
                Map.of(), tasks(head[1]), tasks(head[2]), Map.of(), offsets, Map.of()));
            cairn.add(new Member(head[0], head[3], head[4], disk));
        }
        var result = new StickyTaskAssignor().assign(new GroupSpecImpl(specs, configs), topology).members();
        for (Member m : cairn) {
            MemberAssignment a = result.get("" + kafka.size());
            kafka.add(new Member(m.process, bits(a.activeTasks()), bits(a.standbyTasks()), m.disk));
        }
        long[] ends = topology.ends;
        long stateful = each(-1).filter(i -> ends[i] > 0).mapToLong(i -> 1L << i).sum();
        Function<ToLongFunction<Member>, Score[]> score = f -> new Score[] {Score.of(cairn, ends, f), Score.of(kafka, ends, f)};
        Score[] active = score.apply(m -> m.active), all = score.apply(m -> m.active | m.standby);
        Score[] stateless = score.apply(m -> m.active & ~stateful);
        // An instance with a copy of every store can take no more standbys, so the active tasks alone decide its load.
        boolean saturated = cairn.stream().collect(Collectors.toMap(Member::process, m -> m.active | m.standby, (a, b) -> a | b))
            .values().stream().anyMatch(tasks -> (tasks & stateful) == stateful);

        require(!active[0].isLessBalancedThan(active[1]), "The active tasks are less balanced: " + line);
        require(saturated || !all[0].isLessBalancedThan(all[1]), "The standbys are less balanced: " + line);
        // A better balance may need more records, and so may giving an instance its own tasks back.
        boolean comparable = active[0].isAsBalancedAs(active[1])
            && (event.equals("start") || stateless[0].loads.equals(stateless[1].loads)) && !event.equals("return");
        require(!comparable || active[0].restored <= active[1].restored, "More records are restored: " + line);
        long[] sums = TOTALS.computeIfAbsent(event, k -> new long[5]);
        long[] terms = {1, active[0].restored, active[1].restored, all[0].restored, all[1].restored};
        Arrays.setAll(sums, i -> sums[i] + terms[i]);
    }

    public static void main(String[] args) {
        new BufferedReader(new InputStreamReader(System.in)).lines().filter(l -> !l.startsWith("[")).forEach(Assignors::compare);
        require(TOTALS.size() == 4, "Some kinds of event are missing: " + TOTALS.keySet());
        TOTALS.forEach((event, sums) -> {
            System.out.printf("%s, %d times: Cairn restores %d%% of Kafka's records for active tasks, and %d%% with standbys%n",
                event, sums[0], 100 * sums[1] / sums[2], 100 * sums[3] / sums[4]);
            require(sums[1] <= sums[2] && sums[3] <= sums[4], "That is too much.");
        });
    }
}
