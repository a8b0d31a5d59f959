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

    /**
     * Of some of the tasks. Imbalance counts, for each task, the other tasks of its instance per thread. Of two equal
     * sums, the one with the lower variance of the tasks per thread is better. Both are in twelfths, so they are exact.
     */
    record Score(long imbalance, long variance, double emptiest, int busiest, long restored) {
        static Score of(List<Member> members, long[] ends, ToLongFunction<Member> tasks) {
            var loads = members.stream().collect(Collectors.groupingBy(
                Member::process, Collectors.summarizingInt(m -> Long.bitCount(tasks.applyAsLong(m))))).values();
            return new Score(loads.stream().mapToLong(l -> 12 * l.getSum() * (l.getSum() - 1) / l.getCount()).sum(),
                loads.stream().mapToLong(l -> 12 * l.getSum() * l.getSum() / l.getCount()).sum(),
                loads.stream().mapToDouble(l -> l.getAverage()).min().orElse(0), loads.stream().mapToInt(l -> l.getMax()).max().orElse(0),
                members.stream().mapToLong(m -> each(tasks.applyAsLong(m)).mapToLong(i -> ends[i] - m.disk[i]).sum()).sum());
        }
    }

    /** Negative if Cairn's score, the first, is better balanced. */
    static int order(Score[] s) { return Comparator.comparingLong(Score::imbalance).thenComparingLong(Score::variance).compare(s[0], s[1]); }

    static boolean isNoWorse(Score[] s) { return order(s) <= 0 && s[0].emptiest >= s[1].emptiest && s[0].busiest <= s[1].busiest; }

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
        long own = Long.parseLong(words.next());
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

        require(isNoWorse(active), "The active tasks are less balanced: " + line);
        require(isNoWorse(all), "The standbys are less balanced: " + line);
        // Kafka may restore less only by being less balanced: in the active tasks, in all tasks, or in the stateless
        // ones, by leaving all state where it is when an instance joins. A restarted instance must get its own tasks
        // back, so what it reads to bring those up to date is not counted.
        boolean gains = order(active) < 0 || order(all) < 0 || (order(stateless) < 0 && event.equals("join"));
        require(gains || score.apply(m -> m.active & ~own)[0].restored <= active[1].restored,
            "More records are restored: " + line);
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
